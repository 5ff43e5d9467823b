// Scenario: no clients; the disk of a node becomes slow at the end of a clean stop.
//
// The node then outlives the deadlines of its stop. It must wait for its disk without spinning.
#include <fmt/format.h>

#include <map>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class SlowStop final : public Scenario {
 public:
  explicit SlowStop(const Context& context)
      : Scenario(context), rng_(context.world.rng_for("slow stop")) {}

  [[nodiscard]] std::string_view name() const override { return "slow-stop"; }

  void start() override {}

  [[nodiscard]] bool is_idle() const override { return true; }

 private:
  static constexpr uint64_t kJobMinUs = 400 * kUsPerMs;
  static constexpr uint64_t kJobMaxUs = 1'200 * kUsPerMs;
  static constexpr uint64_t kStopMaxUs = 4 * kUsPerSecond;
  // Periodic timers cause a small fraction of these turns.
  static constexpr uint64_t kWindowUs = 250 * kUsPerMs;
  static constexpr uint64_t kIdleTurnsMax = 200;

  struct Stop {
    bool has_received = false;  // since its last turn
    uint64_t window_us = 0;     // when the present window began
    uint64_t idle_turns = 0;    // in that window
  };

  [[nodiscard]] static bool is_released(Machine& machine) {
    if (!machine.is_serving() || !machine.node()->is_stopping()) return false;
    if (machine.control() == nullptr) return false;
    const topology::Member* const self = member_of(machine, machine.control()->map());
    return self != nullptr && self->state == topology::MemberState::down;
  }

  void on_turn(Machine& machine) override {
    const uint64_t now_us = world().now_us();
    const auto found = stops_.find(machine.host());
    if (found == stops_.end()) {
      if (!is_released(machine) || now_us + kStopMaxUs > context().options.quiet_at_us()) return;
      stops_.emplace(machine.host(), Stop());
      return machine.slow_disk_down(rng_.between(kJobMinUs, kJobMaxUs));
    }
    Stop& stop = found->second;
    if (std::exchange(stop.has_received, false)) return;
    if (now_us > stop.window_us + kWindowUs) stop = {.window_us = now_us};
    if (++stop.idle_turns != kIdleTurnsMax) return;
    complain(fmt::format("{} us: {} spins while it stops: {} turns without input in {} us", now_us,
                         machine.name(), stop.idle_turns, now_us - stop.window_us));
  }

  void on_delivered(HostId /*from*/, HostId to, std::string_view /*bytes*/) override {
    if (const auto found = stops_.find(to); found != stops_.end()) {
      found->second.has_received = true;
    }
  }

  void on_process(Machine& machine, ProcessEvent event) override {
    if (event == ProcessEvent::paused || event == ProcessEvent::resumed) return;
    if (stops_.erase(machine.host()) > 0) machine.slow_disk_down(0);
  }

  SimRng rng_;
  std::map<HostId, Stop> stops_;
};

void configure_slow_stop(SimRng& /*rng*/, SimOptions& options) {
  add_fault(options, FaultKind::restart);
}

}  // namespace

extern constexpr ScenarioRow kSlowStopScenario = {
    .name = "slow-stop",
    .help = "a node that stops on a slow disk waits without spinning",
    .permille = 100,
    .configure = &configure_slow_stop,
    .make = &make_scenario<SlowStop>};

}  // namespace quoris::sim
