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
  if (!complaints().empty() || !context().options.fault_kinds.empty()) return;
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

}  // namespace quoris::sim
