// WriteGate: answers "may data be used or changed now?" from one table.
//
// Each reason has a row in write_gate.cc with the actions that it holds and those that it refuses.
// The owner of a state sets its reason, and callers ask about their action, which tests one bit.
// Whoever clears a reason also retries what it held, unless the caller polls. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string_view>

#include "base/conditions/raised.h"

namespace quoris::server {

enum class GateAction : uint8_t {
  // A client's command, on the node that the client is connected to.
  client_command,  // any command
  client_read,
  client_write,
  leased_write,   // a write above level ANY, which needs a current map
  use_data,       // a command that reads, writes or saves data
  route,          // a request that depends on the partitions
  retry_blocked,  // another attempt of a blocked write, such as BLPOP
  exec_in_place,  // EXEC without a request to the primary

  // A command, on the node that runs it.
  run_requests,  // the turn's work as a whole
  run_command,   // a command without the `loading` flag
  run_on_data,
  write,
  unmetered_write,  // a write without a check of the disk space
  forwarded_write,  // a write that its client's node has admitted
  expire_on_read,   // removing the expired keys that a command meets
  expire_on_write,

  // The node's own work.
  read_store,  // exports, and reads of the journal
  maintain,    // defragmentation, and the upkeep of journal and spools
  expire,
  evict,  // while it is held, commands may exceed `maxmemory`; while it is refused, they get -OOM
  retry_claims,
  write_marker,       // a change of the reserved key (store/link_marker_key.h)
  insert_in_journal,  // an entry that no client's write has caused, such as a PING
  connect_to_source,
  apply_source,
  lead,  // being a primary
};

// Among the reasons that refuse an action, the first one gives the error.
enum class GateReason : uint8_t {
  newcomer,
  founding,  // the founder's short wait for other members
  forming,
  splitting,
  split_overdue,
  recovering,
  merging,
  log_failing,
  snapshot_failed,
  snapshot_required,  // it has failed, and stop-writes-on-bgsave-error applies
  disk_scarce,
  disk_full,
  disk_exhausted,
  following,
  stale,           // the link to the source is down, and replica-serve-stale-data is off
  copying_source,  // also after a restart that has interrupted the full sync
  never_synced,    // a standby without keys awaits its first full sync
  writes_paused,
  reads_paused,
  all_paused,
  awaiting_map,  // the node may have missed a pause of its cluster
  switchover,
  switchover_sealed,
  stopping,
  final_sync,  // a stopping node's followers or last snapshot would miss further writes
  sealed,
};

class GateActions {
 public:
  constexpr GateActions() = default;

  constexpr GateActions(std::initializer_list<GateAction> actions) {
    for (const GateAction action : actions) bits_ |= bit(action);
  }

  [[nodiscard]] constexpr bool has(GateAction action) const { return (bits_ & bit(action)) != 0; }

  [[nodiscard]] constexpr bool has_any(GateActions other) const {
    return (bits_ & other.bits_) != 0;
  }

  [[nodiscard]] constexpr GateActions operator|(GateActions other) const {
    other.bits_ |= bits_;
    return other;
  }

 private:
  static constexpr uint32_t bit(GateAction action) { return 1U << static_cast<unsigned>(action); }

  uint32_t bits_ = 0;
};

struct GateRow {
  GateReason reason{};
  std::optional<Condition> condition{};  // what an operator sees; unset for a normal role
  GateActions holds{};                   // these wait
  GateActions refuses{};                 // these fail
  std::string_view error{};              // for the disk, Durability::refusal() has it instead
};

[[nodiscard]] std::span<const GateRow> gate_rows();

class WriteGate {
 public:
  void set(GateReason reason, bool applies) {
    if (has(reason) != applies) toggle(reason);
  }

  [[nodiscard]] bool has(GateReason reason) const { return (reasons_ & bit(reason)) != 0; }

  [[nodiscard]] bool holds(GateAction action) const { return held_.has(action); }

  [[nodiscard]] bool holds_any(GateActions actions) const { return held_.has_any(actions); }

  [[nodiscard]] bool refuses(GateAction action) const { return refused_.has(action); }

  [[nodiscard]] bool allows(GateAction action) const { return !stopped_.has(action); }

  // REQUIRES: refuses(action).
  [[nodiscard]] std::string_view error(GateAction action) const;

 private:
  static constexpr uint32_t bit(GateReason reason) { return 1U << static_cast<unsigned>(reason); }

  void toggle(GateReason reason);

  uint32_t reasons_ = 0;
  GateActions held_;
  GateActions refused_;
  GateActions stopped_;  // held or refused
};

}  // namespace quoris::server
