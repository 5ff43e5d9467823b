#include "sim/check/progress_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/fault_point.h"
#include "cluster/bus/bus_options.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

// Shared data may be on any node, and a newcomer waits until a majority lets it in, which takes a
// good clock. Where there is no cluster yet nobody serves.
bool ProgressChecker::is_excused(const Operation& operation) {
  uint64_t from_us = operation.invoked_us;
  const uint64_t to_us = operation.ended_us;
  if (world().is_cluster() && operation.outcome == Outcome::refused && to_us < kFoundingUs) {
    return true;
  }
  if (has_fault_points_ && (!is_quiet_ || from_us < quiet_from_us_)) return true;
  if (from_us < world().forming_until_us()) return true;
  // ALL waits until a lost replica is replaced, and any level may wait for a resync that the
  // simulator has slowed down. CopiesChecker bounds that time.
  const bool may_wait_for_resync =
      operation.is_at_all || QUORIS_LIMIT("data: resyncs go in tiny slices", false, true);
  const bool has_failed = operation.outcome != Outcome::ok;
  if (has_failed && may_wait_for_resync && from_us < all_in_sync_from_us_) return true;
  if (disturbances_.of_node(operation.node, from_us, to_us)) return true;
  const bool is_newcomer = world().is_cluster() && operation.error == "LOADING";
  // A wiped node is refused until its former self is declared down, and then backs off once.
  if (is_newcomer && !world().machine(operation.node).is_first_of_its_name()) {
    from_us -= std::min(from_us, bus::BusOptions().refused_backoff_us);
  }
  if (!world().shares_data() && !is_newcomer) return false;
  if (disturbances_.of_network(from_us, to_us)) return true;
  // TCP's back-off can outlast the grace period of a network fault.
  if (operation.outcome != Outcome::ok && had_stalled_link(world(), from_us)) return true;
  for (size_t node = 0; node < world().nodes(); ++node) {
    Machine& machine = world().machine(node);
    if (!machine.is_deployed()) continue;
    if (disturbances_.of_node(node, from_us, to_us)) return true;
  }
  return is_newcomer && !has_good_clock(world(), world().machine(operation.node));
}

void ProgressChecker::on_operation(const Operation& operation) {
  if (is_excused(operation)) {
    // One node that still starts excuses all there is where data is shared.
    const bool is_done = operation.outcome == Outcome::ok;
    if (world().shares_data() && is_quiet_ && is_done) ++kept_in_quiet_;
    return;
  }
  ++promised_;
  if (operation.outcome == Outcome::ok || operation.command == "BGSAVE") {
    ++kept_;
    if (is_quiet_) ++kept_in_quiet_;
    return;
  }
  if (!is_quiet_) return;
  complain(
      fmt::format("{} us: nothing is wrong any more, but client {} got no good answer from "
                  "node {} to {}, asked at {} us: {} ({})",
                  operation.ended_us, operation.client, operation.node + 1, operation.command,
                  operation.invoked_us, name_of(operation.outcome), operation.error));
}

void ProgressChecker::on_quiet() {
  is_quiet_ = true;
  quiet_from_us_ = world().now_us();
}

void ProgressChecker::on_turn(Machine& /*machine*/) {
  constexpr uint64_t kLookUs = 50'000;
  if (!is_quiet_ || world().now_us() < next_look_us_) return;
  next_look_us_ = world().now_us() + kLookUs;
  // The primary learns of the last replica a little later.
  if (!copies_in_disorder(world()).empty()) all_in_sync_from_us_ = next_look_us_ + kLookUs;
}

void ProgressChecker::on_process(Machine& machine, ProcessEvent event) {
  if (event != ProcessEvent::start_failed || !is_quiet_) return;
  complain(fmt::format("{} us: {} does not start, though nothing is wrong any more",
                       world().now_us(), machine.name()));
}

// No fault here rots what is durable, so a start never finds damage.
void ProgressChecker::on_node_log(Machine& machine, LogLevel /*level*/, std::string_view line) {
  const bool is_damage = line.find("damage") != std::string_view::npos &&
                         line.find("cannot be read") != std::string_view::npos;
  if (is_damage) {
    complain(fmt::format("{} us: {} takes its data for damaged: {}", world().now_us(),
                         machine.name(), line));
  }
}

void ProgressChecker::on_end() {
  for (size_t i = 0; i < world().nodes(); ++i) {
    if (world().machine(i).is_deployed() && !world().machine(i).is_serving()) {
      complain(fmt::format("{} does not serve at the end", world().machine(i).name()));
    }
  }
  if (promised_ >= kOperationsMin && kept_ * 100 < promised_ * kPromisedPercent) {
    complain(fmt::format("only {} of {} operations that nothing stood in the way of were done",
                         kept_, promised_));
  }
  if (kept_in_quiet_ == 0) complain("nothing at all was done after the faults had ended");
}

}  // namespace quoris::sim
