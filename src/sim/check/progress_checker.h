// ProgressChecker: work got done. Of the operations that no fault excuses at least 95 % are
// answered as they should be, and once all faults are over every one is; nobody waits for ever, and
// every node serves again.
#pragma once

#include "sim/faults/disturbances.h"
#include "sim/observer.h"
#include "sim/search/fault_point_hits.h"

namespace quoris::sim {

class ProgressChecker final : public Checker {
 public:
  static constexpr uint64_t kPromisedPercent = 95;
  // So long after the beginning all nodes have become one cluster.
  static constexpr uint64_t kFoundingUs = 1'000'000;
  // Fewer say nothing.
  static constexpr uint64_t kOperationsMin = 50;

  ProgressChecker(World& world, const Disturbances& disturbances, const FaultPointHits& hits)
      : Checker(world), disturbances_(disturbances), hits_(hits) {}

  [[nodiscard]] std::string_view name() const override { return "progress"; }

  [[nodiscard]] uint64_t promised() const { return promised_; }

  [[nodiscard]] uint64_t kept() const { return kept_; }

 private:
  void on_operation(const Operation& operation) override;
  void on_turn(Machine& machine) override;
  void on_process(Machine& machine, ProcessEvent event) override;
  void on_node_log(Machine& machine, LogLevel level, std::string_view line) override;

  void on_quiet() override { is_quiet_ = true; }

  void on_end() override;

  [[nodiscard]] std::optional<Excuse> find_excuse(const Operation& operation);
  [[nodiscard]] std::optional<Excuse> find_fault(uint64_t from_us, uint64_t to_us);
  void note_excused(Excuse reason);

  const Disturbances& disturbances_;
  const FaultPointHits& hits_;
  uint64_t promised_ = 0;
  uint64_t kept_ = 0;
  uint64_t kept_in_quiet_ = 0;
  ExcuseCounts excused_;  // failures before the faults ended
  bool is_quiet_ = false;
  uint64_t next_look_us_ = 0;
  uint64_t all_in_sync_from_us_ = 0;  // since the faults ended
};

}  // namespace quoris::sim
