#include "sim/scenarios/fault_free_scenario.h"

#include <fmt/format.h>

#include "base/units.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

void FaultFreeScenario::start() {
  world().queue().schedule(kUsPerSecond, [this] {
    if (is_finished()) return;
    settled_seconds_ = is_settled() ? settled_seconds_ + 1 : 0;
    return settled_seconds_ < 2 ? start() : begin();
  });
}

void FaultFreeScenario::fail(std::string_view text) {
  if (!complaints().empty()) return;
  if (!context().options.fault_kinds.empty()) return excuse(Excuse::scenario_has_faults);
  complain(fmt::format("{} us: {}", world().now_us(), text));
}

void FaultFreeScenario::expect_ok(const Reply& reply) {
  if (reply.is_ok()) return;
  fail(fmt::format("'{}' without a fault ({})", reply.value.text, describe(reply)));
}

bool FaultFreeScenario::is_settled() {
  for (size_t i = 0; i < context().options.nodes; ++i) {
    server::Node* const node = world().machine(i).node();
    if (node == nullptr || node->runtime().formation_gate().is_closed()) return false;
  }
  return is_healthy(world());
}

void configure_fault_free(SimRng& rng, SimOptions& options) {
  if (!options.is_given("faults")) options.fault_kinds.clear();
  if (!options.is_given("partitions")) options.partitions = rng.chance(500) ? 8 : 16;
  options.has_fault_points = false;
  options.link.latency_us = rng.between(500, 2'000);
  options.link.jitter_us = options.link.latency_us / 4;
  options.disk_latency_us = rng.between(200, 1'000);
}

void configure_fault_free(SimRng& rng, SimOptions& options, size_t nodes, uint64_t seconds) {
  configure_fault_free(rng, options);
  if (!options.is_given("nodes")) options.nodes = nodes;
  if (!options.is_given("replication-factor")) options.replication_factor = 3;
  if (!options.is_given("time")) options.time_us = seconds * kUsPerSecond;
}

}  // namespace quoris::sim
