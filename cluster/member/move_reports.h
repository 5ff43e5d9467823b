// MoveReports: the partition moves that this node, as the primary, has found ready to complete.
// Each is kept until the map shows that it has ended.
//
// Reports that arrive during a proposal go into the next one. Partitions that are ready together
// thus cost one Raft entry, and their new primaries are chosen together, evenly. Reports that delay
// no request are batched for longer, because each new map briefly stalls the nodes. A report is
// proposed again until its partition has a newer epoch: the proposal may have been lost, or the
// chosen primary may have gone down.
//
// Invariants: one report per partition; at most one proposal is under way.
// Pure. Source: docs/internals/rebalancing.md, "Moves".
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/index_state.h"
#include "cluster/topology/map_change.h"

namespace quoris::member {

class MoveReports {
 public:
  // Reports that all new replicas of the partition are in sync in this epoch. `can_wait` means that
  // no request is waiting for the move to end.
  void add(PartitionIndex partition, Epoch epoch, bool can_wait = false);

  // Returns true if a report that cannot wait is ready for its first proposal.
  [[nodiscard]] bool has_new() const;

  // Returns the change to propose now, if any. The caller proposes it, then calls on_answer().
  [[nodiscard]] std::optional<topology::SwitchMoves> take_due(
      const topology::ClusterMap& map, uint64_t now_us, const topology::IndexStates& indexes = {});

  // Ends the current proposal. Its result does not matter, because the map shows the outcome.
  void on_answer() { is_under_way_ = false; }

 private:
  struct Report {
    Epoch epoch{0};
    uint64_t due_us = 0;  // when to propose the report again; 0 if it was never proposed
    bool can_wait = false;
  };

  void forget_ended(const topology::ClusterMap& map);

  std::map<PartitionIndex, Report> reports_;
  bool is_under_way_ = false;
  uint64_t gathered_us_ = 0;  // when the next batch of non-urgent reports is due
};

}  // namespace quoris::member
