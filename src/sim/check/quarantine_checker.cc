#include "sim/check/quarantine_checker.h"

#include <fmt/format.h>

#include <optional>

#include "sim/world.h"

namespace quoris::sim {

void QuarantineChecker::on_process(Machine& machine, ProcessEvent event) {
  if (event != ProcessEvent::gave_up || machine.control() == nullptr) return;
  const std::optional<control::StartMode>& next = machine.control()->next_start();
  if (!next || !next->is_quarantine() || next->kind == control::StartMode::Kind::forgotten) return;
  if (machine.expects_rejoin() || restored_.contains(machine.keyspace())) return;
  complain(fmt::format("{} us: {} enters quarantine, although nobody has touched its files: {}",
                       world().now_us(), machine.name(), next->cause));
}

void QuarantineChecker::on_restored(Machine& machine, NodeNumber /*node*/) {
  restored_.insert(machine.keyspace());
}

}  // namespace quoris::sim
