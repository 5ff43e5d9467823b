// HintsChecker: what the node that holds a hint promises (docs/internals/repair.md, "Hints" 3 and
// 4).
//
//  - It drops a hint that has become a change only when a majority of the replicas has that change.
//  - Its floor is below every hint that it holds, and below every hint that a power cut could bring
//    back because its end is not fsynced.
//
// on_batch() relies on hearing a batch before the node's Replicator does.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string_view>

#include "cluster/data/replica/replica_state.h"
#include "sim/observer.h"

namespace quoris::sim {

class HintsChecker final : public Checker {
 public:
  explicit HintsChecker(World& world) : Checker(world) {}

  [[nodiscard]] std::string_view name() const override { return "hints"; }

 private:
  // The latest change that a primary has made of a hint.
  struct Applied {
    PartitionIndex partition{0};
    data::Position position = {};  // epoch 0: there is none yet
  };

  // A hint that was dropped or replaced. That is not durable before the log is, up to `position`.
  struct Ended {
    uint64_t stamp = 0;
    uint64_t position = 0;
  };

  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;

  void note_applied(Machine& machine, const store::Mutation& mutation);
  void note_hint(Machine& machine, const store::Mutation& mutation);
  void check_majority(Machine& holder, uint64_t stamp, const Applied& applied);

  std::map<uint64_t, Applied> hints_;             // by stamp
  std::map<size_t, std::deque<Ended>> unsynced_;  // by machine
};

}  // namespace quoris::sim
