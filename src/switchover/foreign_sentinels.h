// ForeignSentinels: how a node treats the Redis Sentinels of its present or former source.
//
// Sentinel takes a follower for one of its replicas. It sends SLAVEOF, CONFIG REWRITE and CLIENT
// KILL in one MULTI, ignores the replies, and watches INFO. Its failover waits for every replica
// that answers PING. So a node either obeys at once, or refuses and fails that Sentinel's PINGs.
//
// The MULTI opens no transaction: a cluster can't change its map inside EXEC, and a full or stale
// standby would refuse it. docs/internals/following.md, "Beside Redis Sentinel".
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "server/exec/node_context.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {

class Session;
struct SwitchoverParts;

inline constexpr std::string_view kNotManagedBySentinel =
    "ERR Sentinel can only repoint a Quoris site that follows Redis or Valkey";

[[nodiscard]] bool is_foreign_sentinel(const Session& session);

[[nodiscard]] bool may_sentinel_repoint(const std::optional<SourceSetting>& source);

// Returns the reply that INFO gives to other clients.
using InfoText = std::function<std::string()>;

// Called first by the handlers of the commands that Sentinel sends. Returns true if it has replied.
// REQUIRES: INFO's handler passes `info`.
[[nodiscard]] bool answer_foreign_sentinel(ContextOf<SwitchoverParts> context,
                                           const InfoText& info = {});

class ForeignSentinels {
 public:
  explicit ForeignSentinels(SwitchoverParts& node) : node_(node) {}

  // REQUIRES: the command is a Sentinel's.
  [[nodiscard]] bool answer(ContextOf<SwitchoverParts> context, const InfoText& info);

  void tick();

  // Returns true if a Sentinel knows this node, or is about to.
  [[nodiscard]] bool know_this_node() const;

  // Returns true if Sentinels monitor the source, but none has logged in here.
  [[nodiscard]] bool are_locked_out() const;

 private:
  [[nodiscard]] bool obeys() const;
  void refuse(ContextOf<SwitchoverParts> context);

  SwitchoverParts& node_;
  // The connections that take this node for a replica, and whether a refusal has been logged.
  // tick() drops the closed ones.
  std::map<SessionId, bool> managers_;
  bool has_connected_ = false;
  uint64_t awaited_since_ns_ = 0;
};

}  // namespace quoris::server
