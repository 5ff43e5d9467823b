// ReplicationChecker: the invariants of docs/protocol.md, checked after the turn that breaks them.
//
//  - An acknowledged write is in the logs of a majority of its partition's replicas, also after
//    the replicas have changed. A write at ALL is in all of them.
//  - Every later epoch begins with all acknowledged writes, unless Losses allows otherwise.
//  - A replica never forgets what it has acknowledged: it has it, or it knows that it may lack it.
//  - A replica never returns to an older epoch, not even after a restart.
//  - An epoch has one primary, and no primary holds a lease while a later one serves. So at most
//    one node answers STRONG reads of a partition.
//
// With more than kPartitionsPerTurn partitions, each turn looks at the next few of them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/data/partition.h"
#include "sim/check/losses.h"
#include "sim/observer.h"

namespace quoris::sim {

class ReplicationChecker final : public Checker {
 public:
  ReplicationChecker(World& world, Losses& losses) : Checker(world), losses_(losses) {}

  [[nodiscard]] std::string_view name() const override { return "replication"; }

 private:
  static constexpr size_t kPartitionsPerTurn = 8;

  struct Replica {
    data::Place acknowledged;  // the highest position that it has to remember
    Epoch fence{0};            // the newest epoch in which it has taken part
    data::Place reached;       // the highest that it may ever have acknowledged
  };

  struct State {
    std::map<NodeNumber, Replica> replicas;
    // The highest position that a reply at QUORUM or above has relied on.
    std::optional<data::Place> promised;
    data::Place promised_by_all;
    // The newest epoch that has served requests, and its primary's mark at that time.
    Epoch epoch{0};
    topology::Primary primary;
    data::Mark lineage;
    Epoch majority_checked{0};
    size_t losses_seen = 0;
  };

  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;

  void look_at_replica(Machine& machine, PartitionIndex index);
  void look_at_primary(Machine& machine, PartitionIndex index);
  void note_epoch(Machine& machine, PartitionIndex index);
  void check_lease(Machine& machine, PartitionIndex index);
  void check_lineage(PartitionIndex index);
  void check_majority(PartitionIndex index, const topology::Partition& entry);
  [[nodiscard]] size_t count_holders(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                                     const data::Place& position);
  void complain_of(PartitionIndex index, const std::string& text);

  Losses& losses_;
  std::vector<State> states_;      // by partition
  std::map<size_t, size_t> next_;  // by machine: the partition to look at next
};

}  // namespace quoris::sim
