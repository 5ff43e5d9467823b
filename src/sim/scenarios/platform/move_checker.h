// MoveChecker: no move, refill or split makes things worse. The data must be bounded or evictable.
//
//  - No node ever passes its `memory-limit`.
//  - Without a new fault, no client gets -OOM.
//  - A partition that has had a majority of replicas in sync since the last fault keeps one, apart
//    from the moments in which its epoch changes.
#pragma once

#include <cstdint>
#include <vector>

#include "base/units.h"
#include "sim/scenarios/platform/fleet.h"

namespace quoris::sim {

class MoveChecker final : public Checker {
 public:
  MoveChecker(World& world, const Fleet& fleet) : Checker(world), fleet_(fleet) {}

  [[nodiscard]] std::string_view name() const override { return "moves"; }

 private:
  // The cluster notices a fault within this time, and an epoch changes in much less.
  static constexpr uint64_t kReactionUs = 3 * kUsPerSecond;
  static constexpr uint64_t kIntervalUs = 100 * kUsPerMs;

  void on_turn(Machine& machine) override;
  void on_client_reply(const ReplyEvent& reply) override;

  void check_memory(Machine& machine);
  void check_majorities();
  [[nodiscard]] bool has_majority(PartitionIndex index, const topology::Partition& entry);
  [[nodiscard]] bool is_calm_since(uint64_t time_us) const;

  const Fleet& fleet_;
  std::vector<uint64_t> served_us_;  // by partition: when it last had a majority
  uint64_t due_us_ = 0;
};

}  // namespace quoris::sim
