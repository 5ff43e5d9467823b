// PrimaryTransfers: decides which partitions this node transfers to other primaries, and when.
//
// Some are transferred for balance, as the planner says, on request, or because most replicas hold
// a different value than this node. All are transferred while the node shuts down, is degraded or
// its disk fails or falls behind: each goes to an in-sync replica on a healthy node, and stays if
// there is none. So are they while its search indexes can't answer, and those of a replica can.
// The primary first drains the partition (it queues new requests and answers the others), so no
// request is aborted.
//
// Partitions do not come straight back: the node announces by gossip that it declines them, and a
// node that has received some waits for that gossip to arrive before it rebalances.
// Source: docs/internals/rebalancing.md, "Moves".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/env.h"
#include "cluster/data/replicator.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::member {

class Member;

class PrimaryTransfers {
 public:
  // `member` must outlive this object.
  explicit PrimaryTransfers(Member& member) : member_(member) {}

  // Sets whether to transfer all partitions away, or only those that balance or repair requires.
  void give_all(bool gives_all);

  // Weighs how far the log lags (AppendLog::lag_us()). Returns true once this node's disk has been
  // much slower than the others' for long enough. Call it in each turn.
  [[nodiscard]] bool judge_log(uint64_t lag_us, Clock& clock);

  // Starts draining the partitions that are to be transferred. Call it after Replicator::on_map().
  void check(data::Replicator& replicator, uint64_t now_us);

  // Records that a partition has drained. Called from Replicator::Parts::report_drained.
  void note_drained(PartitionIndex partition, Epoch epoch);

  // Proposes new primaries for all partitions that have drained since the last call, in one change.
  void propose();

  // Returns true if this node leads no partition that a healthy replica could take over.
  [[nodiscard]] bool is_through() const;

 private:
  void note_map(uint64_t now_us);
  void choose_of_all(const data::Replicator& replicator, std::vector<NodeNumber> unfit = {});
  void choose_for_indexes(const data::Replicator& replicator, uint64_t now_us);
  void choose_for_balance(uint64_t now_us);
  void choose_requested(const data::Replicator& replicator, uint64_t now_us);
  void choose_outvoted(const data::Replicator& replicator);

  Member& member_;
  bool gives_all_ = false;
  uint64_t checked_us_ = 0;
  std::string request_;  // from topology::handover_request()
  uint64_t requested_us_ = 0;
  uint64_t outranked_us_ = 0;    // since when a replica's indexes justify a transfer, or 0
  LogIndex seen_{0};             // the map version at the last check
  size_t led_ = 0;               // partitions led by this node in that map
  uint64_t rests_until_us_ = 0;  // balancing is paused until this time
  LogIndex balanced_{0};         // the last map version found to be balanced
  std::vector<topology::PrimaryStep> wanted_;   // the transfers chosen at the last check
  std::vector<topology::PrimaryStep> drained_;  // drained transfers, not yet proposed
  uint64_t slow_log_us_ = 0;  // rises while the log lags alone, and falls otherwise
  uint64_t judged_us_ = 0;
};

}  // namespace quoris::member
