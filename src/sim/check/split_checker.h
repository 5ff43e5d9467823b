// SplitChecker: the rules of the split that no other checker covers, and its coverage marks.
//
//  - A primary writes nothing in a sealed epoch.
//  - All members are up during an attempt, and none begins by itself while auto-split is off.
//  - After a fork, each key is in the partition of its slot.
#pragma once

#include <set>
#include <span>
#include <string_view>

#include "cluster/topology/split.h"
#include "sim/observer.h"

namespace quoris::sim {

class SplitChecker final : public Checker {
 public:
  explicit SplitChecker(World& world) : Checker(world) {}

  [[nodiscard]] std::string_view name() const override { return "split"; }

 private:
  void on_turn(Machine& machine) override;
  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void on_rest() override;

  void on_quiet() override { is_quiet_ = true; }

  void check_map(const topology::ClusterMap& map);
  void note_fork(Machine& machine);
  void check_keys(Machine& machine);

  LogIndex version_{0};  // of the newest map
  topology::SplitState state_;
  std::set<Epoch> sealed_;
  std::set<size_t> forked_;     // machines
  std::set<size_t> unchecked_;  // machines that have forked in this turn
  bool is_quiet_ = false;
};

}  // namespace quoris::sim
