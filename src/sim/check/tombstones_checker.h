// TombstonesChecker: replicas remember removals for as long as an older hint may come
// (docs/internals/repair.md, "Hints" 4).
//
//  - A node drops tombstones only up to a floor that each member has reached.
//  - A replica that is in sync has the tombstone of every removal in its history, however it got
//    there: by changes, a resync or its log. Tombstones that any node has dropped are not demanded,
//    nor those of a partition whose primary has announced a possible loss.
//
// on_batch() relies on hearing a batch before the node's Replicator does.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/data/replica/replica_state.h"
#include "sim/observer.h"

namespace quoris::sim {

class TombstonesChecker final : public Checker {
 public:
  explicit TombstonesChecker(World& world) : Checker(world) {}

  [[nodiscard]] std::string_view name() const override { return "tombstones"; }

 private:
  struct Removal {
    std::string key;
    DbIndex database{0};
    uint64_t hash = 0;
    store::Version version = store::kNoVersion;
    data::Position position;
  };

  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override;

  void note_bounds(Machine& machine);
  void check_floors(Machine& machine);
  void check_replica(Machine& machine, PartitionIndex index, const std::vector<Removal>& removals);

  std::map<PartitionIndex, std::vector<Removal>> removals_;
  std::map<NodeNumber, uint64_t> floors_;             // the highest that each has ever had
  store::Version dropped_until_ = store::kNoVersion;  // the highest of all nodes
  std::set<PartitionIndex> in_doubt_;
  // Machines that have logged a mark in this turn, as a resync or a drop of tombstones does.
  std::set<size_t> changed_;
};

}  // namespace quoris::sim
