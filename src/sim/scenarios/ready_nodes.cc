// Scenario: no clients; it watches /health/ready.
//
// A process is not ready before it has had a map in which no replica was on its way to it.
#include <fmt/format.h>

#include <map>

#include "cluster/topology/formation.h"
#include "monitoring/readiness.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

namespace {

class ReadyNodes final : public Scenario {
 public:
  explicit ReadyNodes(const Context& context) : Scenario(context) {}

  [[nodiscard]] std::string_view name() const override { return "ready-nodes"; }

  void start() override {}

  [[nodiscard]] bool is_idle() const override { return true; }

 private:
  struct Process {
    uint64_t life = 0;
    LogIndex checked{0};  // the version of its map
    bool has_had_all = false;
  };

  void on_turn(Machine& machine) override {
    if (replicator_of(machine) == nullptr) return;
    Process& process = processes_[machine.index()];
    if (process.life != machine.lives()) process = {.life = machine.lives()};
    if (process.has_had_all) return;
    const topology::ClusterMap& map = machine.member()->map();
    const NodeNumber number = machine.member()->number();
    // A node that is still joining has no part in any plan.
    if (std::exchange(process.checked, map.version) != map.version &&
        topology::can_be_primary(map, number)) {
      process.has_had_all = !topology::contains(topology::members_awaiting_replicas(map), number);
    }
    if (process.has_had_all || !server::why_not_ready(machine.node()->modules()).empty()) return;
    complain(fmt::format("{} us: {} is ready while replicas are on their way to it",
                         world().now_us(), machine.name()));
    process.has_had_all = true;
  }

  std::map<size_t, Process> processes_;  // by machine
};

}  // namespace

extern constexpr ScenarioRow kReadyNodesScenario = {
    .name = "ready-nodes",
    .help = "/health/ready: a node is not ready before its replicas have arrived",
    .permille = 300,
    .make = &make_scenario<ReadyNodes>};

}  // namespace quoris::sim
