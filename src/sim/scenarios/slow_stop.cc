// Scenario: no clients; the last fsync of a clean stop is slow.
//
// The node then outlives the deadlines of its stop. It has no checks of its own: the run complains
// if a node spins, or does not serve again.
#include <map>
#include <string>
#include <utility>

#include "base/units.h"
#include "sim/cluster_looks.h"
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
  static constexpr uint64_t kJobUs = 1'600 * kUsPerMs;  // longer than a stop waits for others
  static constexpr uint64_t kSlowForUs = 5 * kUsPerMs;  // jobs that begin in this time are slow
  static constexpr uint64_t kStopMaxUs = 4 * kUsPerSecond;

  // The node stops, and the cluster no longer depends on it.
  [[nodiscard]] static bool is_released(Machine& machine) {
    if (!machine.is_serving() || !machine.node()->is_stopping()) return false;
    if (machine.control() == nullptr || machine.control()->raft() == nullptr) return false;
    const topology::Member* const self = member_of(machine, machine.control()->map());
    return self != nullptr && self->state == topology::MemberState::down;
  }

  // The last fsync of the data follows the last write of Raft's state at once.
  void on_disk_step(Machine& machine, SimDisk::Operation /*operation*/, const std::string& path,
                    std::string_view /*bytes*/) override {
    if (!is_released(machine) || path.find("raft") == std::string::npos) return;
    if (machine.control()->raft()->has_commit_to_note()) return;
    if (world().now_us() + kStopMaxUs > context().options.quiet_at_us()) return;
    if (std::exchange(slowed_life_[machine.index()], machine.lives()) == machine.lives()) return;
    machine.slow_disk_down(kJobUs);
    world().queue().schedule(kSlowForUs, [&machine] { machine.slow_disk_down(0); });
  }

  std::map<size_t, uint64_t> slowed_life_;  // by machine
};

void configure_slow_stop(SimRng& /*rng*/, SimOptions& options) {
  // Under `always` the log is mostly durable already.
  if (options.appendfsync != server::AppendFsync::always) add_fault(options, FaultKind::restart);
}

}  // namespace

extern constexpr ScenarioRow kSlowStopScenario = {
    .name = "slow-stop",
    .help = "a node that stops on a slow disk waits without spinning",
    .permille = 200,
    .configure = &configure_slow_stop,
    .make = &make_scenario<SlowStop>};

}  // namespace quoris::sim
