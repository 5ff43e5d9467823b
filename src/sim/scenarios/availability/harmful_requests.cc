// Scenario: requests that crash or stall every primary and sequencer that runs them, one at a time.
// Each may cost one process, unless the node can end it. The writes around it in its pipeline run
// at most once.
#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "cluster/member/busy_nodes.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class HarmfulRequests final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "harmful-requests"; }

 private:
  static constexpr uint64_t kPauseMaxUs = 500'000;
  static constexpr uint64_t kOutageMaxUs = 3 * kUsPerSecond;
  static constexpr uint64_t kNever = EventQueue::kNever;

  void begin() override {
    client_.allow_long_waits(true);
    send_later();
  }

  void send_later() {
    pause(client_, kPauseMaxUs, [this] {
      if (world().now_us() < harmed_until_us_ || !is_healthy(world())) return send_later();
      send_request();
    });
  }

  // The script calls os.clock(), which on_cpu_clock() sees in each run. It writes nothing, so it
  // leaves no result that would answer a retry. A second key may take it to the sequencer.
  void send_request() {
    victim_.reset();
    const std::string key = fmt::format("harmful:{}", ++requests_);
    const char* const command = rng_.chance(300) ? "EVAL_RO" : "EVAL";
    const Words script = {command, "os.clock()", rng_.chance(400) ? "2" : "1", key, "harmful"};
    const auto done = [this](const Replies& replies) {
      if (replies[0].is_ok() && replies[0].value.integer != 1) fail("an INCR has run twice");
      if (replies[2].is_ok() && replies[2].value.integer > 2) fail("an INCR has run twice");
      send_later();
    };
    client_.reconnect();
    client_.send({{"INCR", key}, script, {"INCR", key}}, done, context().options.time_us);
  }

  void on_cpu_clock(Machine& machine) override {
    if (machine.member() == nullptr || machine.member()->busy().running().id == 0) return;
    const std::pair process(machine.index(), machine.lives());
    if (!victim_) {
      if (!machine.runs_long_script() && harm(machine)) victim_ = process;
    } else if (*victim_ != process) {
      fail(fmt::format("request {} has brought node {} down, and runs again on {}", requests_,
                       victim_->first + 1, machine.name()));
    }
  }

  // Returns true if the request brings the node down. It doesn't if the cluster would have no time
  // to recover.
  bool harm(Machine& machine) {
    const uint64_t now_us = world().now_us();
    const auto timeouts =
        member::Timeouts::from_ms(machine.node()->runtime().values().request_timeout_ms);
    const bool crashes = rng_.chance(400);
    const bool is_undone = rng_.chance(500) && !crashes && machine.member()->busy().can_fail_over();
    const uint64_t stall_us = crashes ? 0 : kUsPerSecond + (is_undone ? 0 : timeouts.request_us);
    const uint64_t outage_us = stall_us + rng_.between(kUsPerSecond / 5, kOutageMaxUs);
    if (now_us + outage_us >= context().options.quiet_at_us()) return false;
    harmed_until_us_ = now_us + (is_undone ? stall_us : outage_us);
    context().faults.disturbances().add(machine.index(), now_us, harmed_until_us_);
    if (!is_undone) {
      machine.keep_down();
      after(outage_us, [&machine] { machine.let_start(); });
    }
    if (crashes) {
      QUORIS_REACHED("sim: a request crashes its node");
      machine.crash();
      return true;
    }
    QUORIS_REACHED("sim: a script never ends");
    machine.run_long_script({.ends_us = now_us + outage_us,
                             .threshold_us = now_us + stall_us / 2,
                             .failover_us = is_undone ? now_us + stall_us : kNever,
                             .request = machine.member()->busy().running()});
    if (!is_undone) after(stall_us, [&machine] { machine.kill(); });
    return !is_undone;
  }

  SimRng rng_ = world().rng_for("harmful requests");
  ScriptedClient& client_ = add_client();
  uint64_t requests_ = 0;
  uint64_t harmed_until_us_ = 0;
  std::optional<std::pair<size_t, uint64_t>> victim_;  // the machine and life of the last request
};

void configure_harmful_requests(SimRng& rng, SimOptions& options) {
  configure_fault_free(rng, options, rng.between(3, 5), 40);
}

}  // namespace

extern constexpr ScenarioRow kHarmfulRequestsScenario = {
    .name = "harmful-requests",
    .help = "requests crash their primary or never end: each costs one node at most",
    .permille = 25,
    .is_exclusive = true,
    .configure = &configure_harmful_requests,
    .make = &make_scenario<HarmfulRequests>};

}  // namespace quoris::sim
