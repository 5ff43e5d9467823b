// Scenarios in which an operator changes a healthy cluster, and no client gets an error.
//
// `rolling-restart` restarts nodes behind a load balancer. `new-racks` assigns racks to the nodes
// of a running cluster, while clients send transactions at ALL.
#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/topology/operator_settings.h"
#include "server/admin/monitoring/readiness.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

// Each request has a connection of its own, to a node that was ready at the last health check.
class RollingRestartScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  static constexpr uint64_t kDrainMs = 1'500;

  [[nodiscard]] std::string_view name() const override { return "rolling-restart"; }

 private:
  static constexpr uint64_t kHealthCheckUs = 700'000;
  static constexpr uint64_t kRestartUs = 6 * kUsPerSecond;
  static constexpr uint64_t kRequestPauseUs = 80'000;

  void begin() override {
    if (newest_map(world())->replication_in_force < 3) return;
    check_health();
    ScriptedClient& client = add_client();
    send_next(client);
    pause(client, kHealthCheckUs,
          [this, &client] { restart(client.rng().below(world().nodes())); });
  }

  void check_health() {
    ready_.clear();
    for (size_t i = 0; i < world().nodes(); ++i) {
      Machine& machine = world().machine(i);
      if (machine.is_serving() && server::why_not_ready(machine.node()->modules()).empty()) {
        ready_.push_back(i);
      }
    }
    if (!is_finished()) after(kHealthCheckUs, [this] { check_health(); });
  }

  void restart(size_t node) {
    const uint64_t now_us = world().now_us();
    if (now_us + kRestartUs > context().options.quiet_at_us() || !is_healthy(world())) return;
    context().faults.disturbances().add(node, now_us, now_us + kRestartUs);
    world().machine(node).stop_cleanly();
    after(kRestartUs, [this, node] { restart((node + 1) % world().nodes()); });
  }

  void send_next(ScriptedClient& client) {
    if (ready_.empty()) return fail("no node is ready");
    client.reconnect();
    client.pin(ready_[client.rng().below(ready_.size())]);
    const std::string key = fmt::format("restart:{}", client.rng().below(32));
    client.send({{"INCR", key}}, [this, &client](const Replies& replies) {
      expect_ok(replies[0]);
      pause(client, kRequestPauseUs, [this, &client] { send_next(client); });
    });
  }

  std::vector<size_t> ready_;
};

// SpreadChecker judges the resulting placement.
class NewRacksScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "new-racks"; }

 private:
  static constexpr size_t kRacks = 3;
  static constexpr size_t kClients = 2;
  static constexpr uint64_t kTrafficUs = 3 * kUsPerSecond;
  static constexpr uint64_t kRequestPauseUs = 20'000;

  void begin() override {
    until_us_ = world().now_us() + kTrafficUs;
    for (size_t i = 0; i < kClients; ++i) {
      ScriptedClient& client = add_client();
      client.set_setup({{"CONSISTENCY", "ALL"}});
      send_next(client);
    }
    world().machine(0).post([](control::Control& control) {
      const std::vector<topology::Member> members = control.map().members;
      for (const topology::Member& member : members) {
        control.propose(topology::change_to({.kind = topology::PlacementSetting::Kind::rack,
                                             .node = member.number,
                                             .value = std::to_string(raw(member.number) % kRacks)}),
                        [](const auto& /*result*/) {});
      }
    });
  }

  void send_next(ScriptedClient& client) {
    if (world().now_us() > until_us_) return;
    const auto any_key = [&client] { return fmt::format("racks:{}", client.rng().below(32)); };
    const Words script = {"EVAL", "return redis.call('INCR', KEYS[1])", "2", any_key(), any_key()};
    client.send({script}, [this, &client](const Replies& replies) {
      expect_ok(replies[0]);
      pause(client, kRequestPauseUs, [this, &client] { send_next(client); });
    });
  }

  uint64_t until_us_ = 0;
};

}  // namespace

extern constexpr ScenarioRow kRollingRestartScenario = {
    .name = "rolling-restart",
    .help = "nodes drain and restart behind a load balancer: no client gets an error",
    .permille = 10,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(3, 5), 24);
          options.settings.emplace_back("shutdown-drain-time",
                                        std::to_string(RollingRestartScenario::kDrainMs));
        },
    .make = &make_scenario<RollingRestartScenario>};

extern constexpr ScenarioRow kNewRacksScenario = {
    .name = "new-racks",
    .help = "a running cluster gets racks: replicas are spread, and transactions at ALL succeed",
    .permille = 10,
    .is_exclusive = true,
    .configure = [](SimRng& rng,
                    SimOptions& options) { configure_fault_free(rng, options, 6, 12); },
    .make = &make_scenario<NewRacksScenario>,
    .needs_larger_cluster = true};

}  // namespace quoris::sim
