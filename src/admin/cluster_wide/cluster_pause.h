// ClusterPause: extends CLIENT PAUSE and CLIENT UNPAUSE to all nodes.
//
// The pause is a setting of the cluster map, with its end in cluster time, so a node that restarts
// or joins learns of it too. Each node holds back its own clients (ClientPause). No request waits
// between nodes, so none times out. The reply waits at a barrier until the writes in flight end.
//
// Only the node that was asked holds back all commands for ALL; the others hold back those on data.
// A restart does not end a pause, so some node must be able to take CLIENT UNPAUSE.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "base/fields.h"
#include "cluster/member/member.h"
#include "server/connection/replies.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

class NodeContext;
struct Modules;

// The value of the pause's map setting.
struct PauseState {
  LogIndex id{0};  // the map version when the pause began; an extension keeps it
  bool holds_reads = false;
  int64_t until_ms = 0;

  bool operator==(const PauseState&) const = default;
  static constexpr FieldList<&PauseState::id, &PauseState::holds_reads, &PauseState::until_ms>
      kFields{};
};

class ClusterPause {
 public:
  // `node` and `cluster` must outlive this object.
  ClusterPause(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // These pass on a pause that this node has begun or ended, and reply. Inside MULTI they reply at
  // once, and the other nodes follow a moment later.
  void begin(NodeContext& context, Pause kind, int64_t until_ms);
  void end(NodeContext& context);

  // Applies the pause of the current map. Call it in each turn, before the commands of clients.
  void refresh();

 private:
  struct Order {
    Pause kind = Pause::none;  // `none` for UNPAUSE
    int64_t until_ms = 0;
    std::optional<SlotId> slot{};
    int tries = 0;
  };

  [[nodiscard]] bool is_shared() const;
  // Returns the map's pause, unless it is over.
  [[nodiscard]] std::optional<PauseState> current() const;
  [[nodiscard]] topology::MapChange change_for(const Order& order) const;
  void enqueue(NodeContext& context, Order order);
  void propose_next();
  void on_result(const member::ProposalResult& result);
  void confirm(const Order& order);
  void reply(const Order& order, const std::string& error);
  void follow_map();
  [[nodiscard]] bool awaits_map();

  Modules& node_;
  member::Member& cluster_;
  std::deque<Order> orders_;  // proposed one at a time, so that they take effect in order
  LogIndex seen_{0};
  std::optional<PauseState> applied_;
  bool knew_time_ = false;  // the cluster time was known when `applied_` was applied
  bool was_paused_ = false;
  uint64_t trusted_until_us_ = 0;  // until then this node can't have missed a confirmed pause
  std::optional<uint64_t> awaits_until_us_;
};

}  // namespace quoris::server
