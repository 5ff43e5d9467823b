// Scenario: no clients; the last fsync of a clean stop is slow.
//
// The node then outlives the deadlines of its stop. It has no checks of its own: the run complains
// if a node spins, or does not serve again.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/units.h"
#include "sim/scenarios/scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class SlowStop final : public Scenario {
 public:
  using Scenario::Scenario;

  [[nodiscard]] std::string_view name() const override { return "slow-stop"; }

  void start() override {}

  [[nodiscard]] bool is_idle() const override { return true; }

 private:
  static constexpr uint64_t kJobUs = 2 * kUsPerSecond;   // longer than a stop waits for others
  static constexpr uint64_t kSlowForUs = 10 * kUsPerMs;  // jobs that begin in this time are slow
  static constexpr uint64_t kStopMaxUs = 4 * kUsPerSecond;

  [[nodiscard]] static bool has_handed_over(Machine& machine) {
    if (!machine.is_serving() || machine.control() == nullptr) return false;
    const auto is_primary = [&](const topology::Partition& partition) {
      return partition.primary.node == machine.control()->number();
    };
    return machine.node()->is_stopping() &&
           std::ranges::none_of(machine.control()->map().partitions, is_primary);
  }

  // Only the fsync behind a write of the data log is slow. If Raft's were, the stop would time out.
  void on_disk_step(Machine& machine, SimDisk::Operation operation, const std::string& path,
                    std::string_view /*bytes*/) override {
    if (operation != SimDisk::Operation::write || !has_handed_over(machine)) return;
    if (path.find("/log-") == std::string::npos) return;
    if (world().now_us() + kStopMaxUs > context().options.quiet_at_us()) return;
    if (std::exchange(slowed_life_[machine.index()], machine.lives()) == machine.lives()) return;
    machine.slow_disk_down(kJobUs);
    world().queue().schedule(kSlowForUs, [&machine] { machine.slow_disk_down(0); });
  }

  std::map<size_t, uint64_t> slowed_life_;  // by machine
};

void configure_slow_stop(SimRng& /*rng*/, SimOptions& options) {
  add_fault(options, FaultKind::restart);
}

}  // namespace

extern constexpr ScenarioRow kSlowStopScenario = {
    .name = "slow-stop",
    .help = "a node that stops on a slow disk waits without spinning",
    .permille = 120,
    .configure = &configure_slow_stop,
    .make = &make_scenario<SlowStop>};

}  // namespace quoris::sim
