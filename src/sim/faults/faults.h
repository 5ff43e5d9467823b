// Faults by name: what there is, and the profiles that put them together.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quoris::sim {

// Ordinals are part of what a seed means: append only. A new kind gets a row in faults.cc.
enum class FaultKind : uint8_t {
  // The network between nodes and from clients to a node.
  partition,          // a node hears nobody and is heard by nobody
  partition_inbound,  // it is heard, and hears nobody
  partition_outbound,
  flicker,    // cuts of milliseconds, several in a row
  slow_link,  // late, and unevenly so
  lossy_link,
  reset,  // every connection of a node breaks
  // Disk.
  slow_disk,
  failing_writes,
  failing_syncs,
  full_disk,
  // Clock.
  clock_jump,
  clock_drift,
  // Process and machine.
  pause,  // SIGSTOP, then SIGCONT
  kill,   // kill -9
  power_cut,
  kill_at_step,           // after so many more steps of the disk
  power_cut_at_step,      // as above: between a write and its fsync, within a rename ...
  power_cut_at_reply,     // the moment at which a reply reaches a client
  power_cut_in_snapshot,  // while a snapshot is written or published
  crash_in_recovery,      // the power goes, and again while the node starts
  // Of a cluster, and nowhere else. The network between nodes; clients notice nothing.
  split,     // two groups of nodes hear nothing of each other
  cut_pair,  // two nodes hear nothing of each other, or one of them; the others hear both
  channel,   // messages are lost, doubled, late, and overtake one another (rules of FAULT)
  // Processes of a cluster.
  restart,                   // a clean stop, and the supervisor's start
  pause_past_lease,          // longer than a lease lasts
  power_cut_leader_at_step,  // of Raft's files
  cut_new_leader,            // the leader dies, and who is elected then is cut off at once
  hand_over,                 // leadership moves on request
  blackout,                  // the power of all goes as soon as the leader has made a change
  // Its members.
  join,   // a machine from the store
  leave,  // a member goes, and its machine is put into the store
  wipe,   // a member loses its disk, and comes back with an empty one
  // Of shared data, and nowhere else.
  crash_in_takeover,  // a node dies, and who takes over from it dies while it does
  crash_in_walk,      // a node dies, and later who brings another one into line
  lead_alone,         // a few are cut off for longer than a lease, and clients go on asking them
  crash_ahead,        // a copy misses changes, and who has made them dies
  crash_at_write,     // a primary dies between a change and its answer
  crash_in_move,      // partitions are to move, and who leads one of them dies while it does
  long_cut,           // as lead_alone, for so long that much is owed
  cancel_wish,        // partitions are to move, and the operator has second thoughts
  leave_and_fail,     // nodes are told to leave, and are then frozen, killed or cut off
  remove_down,        // nodes fail and are removed, by force now and then; they come back later
  any_command,        // LEAVE, REMOVE, CANCEL, FAILOVER, REBALANCE; a new factor, weight, rack
  count_of_kinds,
};

inline constexpr size_t kFaultKinds = static_cast<size_t>(FaultKind::count_of_kinds);

// What a fault is done to.
enum class FaultTarget : uint8_t { network, disk, clock, process, cluster, members, data };

// A kind of fault as data. What it does stands in FaultDriver.
struct FaultRow {
  FaultKind kind;
  std::string_view name;
  FaultTarget target;
  // How long it lasts; of those that end a process: how long it stays dead.
  uint32_t min_ms = 10;
  uint32_t max_ms = 1'500;
};

[[nodiscard]] const FaultRow& row_of(FaultKind kind);

// True for faults that a node alone can't have.
[[nodiscard]] bool is_of_cluster(FaultKind kind);

[[nodiscard]] inline bool is_operator_command(FaultKind kind) {
  using enum FaultKind;
  return kind == cancel_wish || kind == remove_down || kind == any_command;
}

[[nodiscard]] std::string_view name_of(FaultKind kind);

// "all", "network,pause", "power_cut": profiles and names, in any mixture; each kind once, in the
// order of the kinds. "none" is none, and stands alone.
[[nodiscard]] Result<std::vector<FaultKind>> parse_faults(std::string_view text);

// What stands between the commas; of an empty text one empty word.
[[nodiscard]] std::vector<std::string_view> words_of_faults(std::string_view text);

struct FaultProfile {
  std::string_view name;
  std::string_view help;
};

// As --help shows them.
[[nodiscard]] std::vector<FaultProfile> fault_profiles();

}  // namespace quoris::sim
