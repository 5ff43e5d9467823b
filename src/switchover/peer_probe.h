// PeerProbe: asks another site about its replication state, once, as `masteruser`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/host_port.h"
#include "sites/jobs/outer_client.h"
#include "store/journal/journal_header.h"

namespace quoris::server {

class Runtime;

// A field of INFO replication: "id=end,id=end", newest first.
inline constexpr std::string_view kFormerIdsField = "master_former_replids";

[[nodiscard]] std::string format_former_ids(const std::vector<store::FormerJournalId>& ids);

struct PeerState {
  enum class Contact : uint8_t { answered, unreachable, silent };

  Contact contact = Contact::silent;
  std::string refusal{};  // why it would not take over
  bool is_quoris = false;
  std::vector<HostPort> other_nodes{};
  // These are empty if the user may not run INFO.
  std::string id{};
  std::optional<uint64_t> applied_offset{};
  std::vector<store::FormerJournalId> former_ids{};
  resp::Value reply{};  // to the caller's command
};

class PeerProbe {
 public:
  using Words = std::vector<std::string>;

  // With `tests_failover` it also sends PSYNC FAILOVER with an id that no server has. The error
  // shows whether the real request would be accepted.
  PeerProbe(Runtime& runtime, const HostPort& address, bool tests_failover,
            const Words& command = {});

  // Returns nothing until the probe has ended.
  [[nodiscard]] const std::optional<PeerState>& state() const { return state_; }

 private:
  std::optional<PeerState> state_;
  std::optional<OuterClient> client_;
};

}  // namespace quoris::server
