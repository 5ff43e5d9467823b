// Scenario: which nodes the leader degrades, and what the clients of a degraded master see.
//
// Clients notice a wrong verdict only under heavy load, so this scenario reads the map. The seed
// draws one of four courses: two nodes are slow in turn, all links are slow, a node stalls once,
// or a node flaps.
#include <fmt/format.h>

#include "base/units.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class DegradedNodesScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "degraded-nodes"; }

 private:
  static constexpr uint64_t kVerdictUs = 8 * kUsPerSecond;
  static constexpr uint64_t kLinkDelayUs = 40'000;
  static constexpr uint64_t kFreezeUs = 3 * kUsPerSecond;
  static constexpr uint64_t kThawedUs = 2 * kUsPerSecond;
  static constexpr uint64_t kLibraryPauseUs = 400'000;

  void begin() override {
    const uint64_t now_us = world().now_us();
    const uint64_t ends_us = now_us + 2 * kVerdictUs;
    if (world().nodes() < 3 || ends_us > context().options.quiet_at_us()) return;
    context().faults.disturbances().add_network(now_us, ends_us, {});
    SimRng rng = world().rng_for("degraded nodes");
    if (rng.chance(400)) return slow_down_master();
    if (rng.chance(333)) return slow_down_all();
    const size_t node = world().random_node(rng);
    context().faults.disturbances().add(node, now_us, ends_us);
    if (rng.chance(500)) return stall_once(node, rng.between(kFreezeUs / 6, kFreezeUs));
    freeze(node, 2);
  }

  [[nodiscard]] bool is_degraded(size_t node) {
    const topology::ClusterMap& map = *newest_map(world());
    const topology::Member* const member = member_of(world().machine(node), map);
    return member != nullptr && topology::is_degraded(map, member->number);
  }

  [[nodiscard]] size_t master() {
    return machine_of(world(), topology::client_master(*newest_map(world())))->index();
  }

  void delay_links(size_t node, uint64_t delay_us) {
    LinkQuality quality = world().options().link;
    quality.latency_us += delay_us;
    const HostId own = world().machine(node).host();
    for (size_t other = 0; other < world().nodes(); ++other) {
      if (other == node) continue;
      world().network().set_quality(own, world().machine(other).host(), quality);
      world().network().set_quality(world().machine(other).host(), own, quality);
    }
  }

  // Then another node is slow. It displaces the first one, which is still recovering.
  void slow_down_master() {
    const size_t first = master();
    ScriptedClient& library = add_client();
    library.pin(first);
    library.set_setup({{"CLIENT", "SETINFO", "LIB-NAME", "simulated"}, {"CONSISTENCY", "QUORUM"}});
    const uint64_t connection = library.connection();
    repeat(library, kLibraryPauseUs, [&library, connection] {
      if (!library.is_idle() || library.connection() != connection) return;
      library.send({{"GET", "degraded"}}, [](const Replies& /*replies*/) {});
    });
    delay_links(first, kLinkDelayUs);
    after(kVerdictUs, [this, first, &library, connection] {
      if (!is_degraded(first)) fail("a slow node is not degraded");
      if (master() == first) fail("a degraded node remains the clients' master");
      if (library.connection() == connection) fail("a library stays with a degraded master");
      const size_t second = (first + 1) % world().nodes();
      delay_links(first, 0);
      delay_links(second, kLinkDelayUs);
      after(kVerdictUs, [this, second] {
        if (!is_degraded(second)) fail("a slow node does not displace one that is recovering");
        delay_links(second, 0);
      });
    });
  }

  void slow_down_all() {
    for (size_t node = 0; node < world().nodes(); ++node) delay_links(node, kLinkDelayUs);
    after(kVerdictUs, [this] {
      check_none_degraded("although all nodes are slow");
      for (size_t node = 0; node < world().nodes(); ++node) delay_links(node, 0);
    });
  }

  void stall_once(size_t node, uint64_t stall_us) {
    world().machine(node).pause();
    after(stall_us, [this, node] { world().machine(node).resume(); });
    after(kVerdictUs, [this] { check_none_degraded("after a single stall"); });
  }

  void check_none_degraded(std::string_view when) {
    for (size_t node = 0; node < world().nodes(); ++node) {
      if (is_degraded(node)) fail(fmt::format("node {} is degraded {}", node + 1, when));
    }
  }

  void freeze(size_t node, unsigned times) {
    if (times == 0) {
      if (!is_degraded(node)) fail(fmt::format("node {} flaps, but is not degraded", node + 1));
      return;
    }
    world().machine(node).pause();
    after(kFreezeUs, [this, node] { world().machine(node).resume(); });
    after(kFreezeUs + kThawedUs, [this, node, times] { freeze(node, times - 1); });
  }
};

}  // namespace

extern constexpr ScenarioRow kDegradedNodesScenario = {
    .name = "degraded-nodes",
    .help = "slow and flapping nodes are degraded, but no majority; a master's clients leave it",
    .permille = 25,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(3, 4), 30);
        },
    .make = &make_scenario<DegradedNodesScenario>};

}  // namespace quoris::sim
