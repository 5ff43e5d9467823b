// MapApplier: Raft's state machine. Applies committed entries and snapshots to the cluster map, and
// tracks whether they end this node's membership.
#pragma once

#include "cluster/control/proposal_router.h"

namespace quoris::control {

class MapApplier {
 public:
  MapApplier(const Context& context, topology::ClusterMap& map, PeerDirectory& peers,
             ProposalRouter& proposals)
      : context_(context), map_(map), peers_(peers), proposals_(proposals) {}

  // Both fail if this version cannot decode the data. The node then has to exit.
  [[nodiscard]] Status apply(const raft::LogEntry& entry, bool is_leader);
  [[nodiscard]] Status restore(const raft::Snapshot& snapshot);

  // The map or another member says that this node is no longer a member.
  void note_departure();

  [[nodiscard]] bool has_departed() const { return has_departed_; }

  // The node was in the state `leaving` when it was dropped.
  [[nodiscard]] bool has_left() const { return has_left_; }

 private:
  [[nodiscard]] bool is_leaving() const;

  const Context& context_;
  topology::ClusterMap& map_;
  PeerDirectory& peers_;
  ProposalRouter& proposals_;
  bool has_left_ = false;
  bool has_departed_ = false;
};

}  // namespace quoris::control
