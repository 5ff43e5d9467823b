// What the map records for healing, which replaces dead members (control/leader/healer.h).
//
// All records are settings that the leader proposes, so a node that is rolled back to an older
// release replays the Raft log to the same map. departures.h has the mark `vacated`. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The limit of `heal-after` and `forget-after`.
inline constexpr int64_t kHealingDelayMaxSeconds = int64_t{365} * 24 * 3600;

// How long a member must be down before a newcomer replaces it. Shorter: a restart during a join
// copies data in vain. Longer: each step of a machine replacement takes longer.
inline constexpr uint64_t kReplaceAfterUs = 10'000'000;

// Returns one of those two settings. 0 means never.
[[nodiscard]] uint64_t healing_delay_us(const ClusterMap& map, MapKey<NumberValue> setting);

// The node has a replica, or is receiving one.
[[nodiscard]] bool holds_replicas(const ClusterMap& map, NodeNumber node);

// A vacated or excluded member still has replicas.
[[nodiscard]] bool has_replicas_to_vacate(const ClusterMap& map);

// The same, or a member that leaves or is removed still has some.
[[nodiscard]] bool has_displaced_replicas(const ClusterMap& map);

// --- newcomers ----------------------------------------------------------------------------------

// The marks that a joining member needs before its state changes.
[[nodiscard]] std::vector<MapChange> mark_joiner(const ClusterMap& map, const Member& joiner);

// The cluster has not been whole since the member joined. False while any member has an older
// release, because such a leader would never clear the mark.
[[nodiscard]] bool is_waiting_newcomer(const ClusterMap& map, NodeNumber node);

// The newcomer waits, and no member has been vacated for it yet.
[[nodiscard]] bool may_replace_member(const ClusterMap& map, NodeNumber newcomer);

[[nodiscard]] MapChange mark_replacing(NodeNumber newcomer, NodeNumber replaced);
[[nodiscard]] MapChange end_waiting(NodeNumber newcomer);

// --- surplus members ----------------------------------------------------------------------------

// Another node has taken the member's place, so its return is no growth and causes no split.
[[nodiscard]] bool is_surplus(const ClusterMap& map, NodeNumber node);

// Starts the departure of a member that is down, and marks a live one as unfit. Both are surplus.
[[nodiscard]] std::vector<MapChange> vacate(const ClusterMap& map, const Member& member);

// --- forgotten members --------------------------------------------------------------------------

// Earlier ones count as removed by an operator. The records must fit into one setting.
inline constexpr size_t kForgottenMax = 48;

// kForgottenSetting lists these, the oldest first.
struct ForgottenMember {
  NodeNumber number{0};
  BootNumber boot{0};
  std::string name;

  static constexpr FieldList<&ForgottenMember::number, &ForgottenMember::boot,
                             &ForgottenMember::name>
      kFields{};
};

// Removes a vacated member that holds nothing, and records that it may rejoin.
[[nodiscard]] std::vector<MapChange> forget(const ClusterMap& map, const Member& member);

// If `changes` complete the REMOVE FORCE of members whose rejoin was blocked (rejoin.h), adds the
// record that they may rejoin.
void forget_blocked_rejoiners(const ClusterMap& map, std::vector<MapChange>& changes);

// The former member was forgotten, and no node has joined under its name since.
[[nodiscard]] bool was_forgotten(const ClusterMap& map, NodeNumber number, BootNumber boot);

[[nodiscard]] bool has_forgotten_members(const ClusterMap& map);

// Removes the records above that no longer apply.
[[nodiscard]] std::vector<MapChange> obsolete_healing_records(const ClusterMap& map);

}  // namespace quoris::topology
