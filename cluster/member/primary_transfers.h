// PrimaryTransfers: partitions that this node leads and another one is to lead: which, to whom, and
// when.
//
// For balance, as the planner wants it, and where most copies hold another value than this node's.
// Or all of them, while the node stops or its disk takes no writes: then each goes to a copy that
// is in line on a node that is well, and stays where there is none. The primary lets new requests
// wait and answers the others first, so none is cut off by it.
//
// Nothing comes back meanwhile: the node says by gossip that it takes none, and whoever has been
// given some waits until he must have heard that before he balances anything.
// Source: docs/protocol.md, "Moves".
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/data/replicator.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::member {

class Member;

class PrimaryTransfers {
 public:
  // `member` outlives this.
  explicit PrimaryTransfers(Member& member) : member_(member) {}

  // All that is led here is to go, or only what balance wants.
  void give_all(bool gives_all);

  // Lets the partitions that are to go come to rest. Behind the replicator's on_map().
  void look(data::Replicator& replicator, uint64_t now_us);

  // One of them has: from Replicator::Parts::report_drained.
  void note_drained(PartitionIndex partition, Epoch epoch);

  // Asks for their new primaries, for all that came since the last call together.
  void propose();

  // This node leads nothing that a node which is well has a copy of.
  [[nodiscard]] bool is_through() const;

 private:
  void note_map(uint64_t now_us);
  void choose_of_all(const data::Replicator& replicator);
  void choose_for_balance(uint64_t now_us);
  void choose_outvoted(const data::Replicator& replicator);

  Member& member_;
  bool gives_all_ = false;
  uint64_t looked_us_ = 0;
  LogIndex seen_{0};                            // the map of the last look
  size_t led_ = 0;                              // partitions of this node in it
  uint64_t rests_until_us_ = 0;                 // nothing is given for balance before
  LogIndex balanced_{0};                        // the map in which primaries were well spread
  std::vector<topology::PrimaryStep> wanted_;   // when that was last looked at
  std::vector<topology::PrimaryStep> drained_;  // of them, to be proposed
};

}  // namespace quoris::member
