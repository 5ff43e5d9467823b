// Looks at a cluster of the simulation from outside, as nobody in it can: all its nodes at one
// moment.
#pragma once

#include <string>
#include <string_view>

#include "base/ids.h"
#include "cluster/data/replicator.h"
#include "sim/world.h"
#include "store/partition_layout.h"

namespace quoris::sim {

// Whose Raft leads, of several that of the highest term; null: nobody.
[[nodiscard]] Machine* leader_of(World& world);

// The newest map that any node has applied; null: none.
[[nodiscard]] const topology::ClusterMap* newest_map(World& world);

// Returns the slot that the key has once the cluster has split, or in a fixed layout.
[[nodiscard]] Slot final_slot_of(const World& world, std::string_view key);

// Of the key that an action names, with a slash and a field behind it or not.
[[nodiscard]] Slot slot_of_target(const World& world, std::string_view target);

// Where the member's process runs; null: nowhere.
[[nodiscard]] Machine* machine_of(World& world, NodeNumber number);

// The member that the machine's process is in this map; null: none (yet, or any more).
[[nodiscard]] const topology::Member* member_of(Machine& machine, const topology::ClusterMap& map);

// The member's rack, or else its host if the run has shared hosts.
[[nodiscard]] std::string domain_of(World& world, const topology::ClusterMap& map,
                                    const topology::Member& member);

// True if its clock is so near to most others that the cluster surely takes it for right.
// REQUIRES: the machine is deployed.
[[nodiscard]] bool has_good_clock(World& world, Machine& machine);

// True if a majority of the deployed machines have wall clocks near the true time.
[[nodiscard]] bool most_clocks_are_right(World& world);

// True if the member has not learnt the cluster time since its start, and a clock is wrong.
// REQUIRES: machine.control().
[[nodiscard]] bool may_lack_time(World& world, Machine& machine);

// Whether a connection between two nodes has waited for a retransmission since then, or was still
// delivering what had queued up behind one.
[[nodiscard]] bool had_stalled_link(World& world, uint64_t since_us);

// Null: the machine has no part in shared data at this moment.
[[nodiscard]] const data::Replicator* replicator_of(Machine& machine);

// Returns how many partitions the machine's data has: 1 until it forks, and 0 without a replicator.
[[nodiscard]] uint16_t partitions_on(Machine& machine);

// Nodes and maps split at different moments. Until then their one partition stands for every index.
// REQUIRES: replicator_of(machine).
[[nodiscard]] const data::Partition& partition_on(Machine& machine, PartitionIndex index);
[[nodiscard]] const topology::Partition& entry_in(const topology::ClusterMap& map,
                                                  PartitionIndex index);

// Returns the partition that the key has once the cluster has split, or in a fixed layout.
[[nodiscard]] PartitionIndex final_partition_of(const World& world, std::string_view key);

// REQUIRES: the machine's node is a member of a cluster.
[[nodiscard]] store::PartitionLayout layout_of(Machine& machine);

// The voters by the newest log of all nodes, which they may not know themselves yet. Null: there is
// no log.
[[nodiscard]] const raft::Configuration* newest_configuration(World& world);

// A partition that moves, has no primary that serves, or a copy out of line; empty: there is none,
// or nothing is shared.
[[nodiscard]] std::string copies_in_disorder(World& world);

// Of copies that are all in line: which have not seen the same changes, if only for the moment that
// one is on its way. Empty: none.
[[nodiscard]] std::string copies_apart(World& world);

// What a node owes to others, or remembers of removals for their sake. Null: as above.
[[nodiscard]] data::HintDelivery* hint_delivery_of(Machine& machine);

// A node that owes a write, or remembers a removal; empty: there is none.
[[nodiscard]] std::string debts_left(World& world);

// What operators want of the cluster and it has not done yet; empty: nothing.
[[nodiscard]] std::string plan_left(World& world);

// Each node that votes, by the leader's word, is where it was, with the disk it had; and no change
// of who votes is under way. So one of them may be lost for good.
[[nodiscard]] bool all_voters_are_sound(World& world);

// Returns true if every link between the deployed nodes is up, and none waits to retransmit.
[[nodiscard]] bool is_fully_connected(World& world);

// Returns true if all deployed nodes are up and connected, there is a leader, all replicas are in
// sync, and no rebalancing is left.
[[nodiscard]] bool is_healthy(World& world);

}  // namespace quoris::sim
