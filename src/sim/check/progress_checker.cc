#include "sim/check/progress_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/fault_point.h"
#include "cluster/bus/bus_options.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

std::optional<Excuse> ProgressChecker::find_fault(uint64_t from_us, uint64_t to_us) {
  if (disturbances_.of_network(from_us, to_us)) return Excuse::progress_network;
  for (size_t node = 0; node < world().nodes(); ++node) {
    if (!world().machine(node).is_deployed()) continue;
    if (disturbances_.of_node(node, from_us, to_us)) return Excuse::progress_other_node;
  }
  return std::nullopt;
}

// Shared data may be on any node, and a newcomer waits until a majority lets it in, which takes a
// good clock. Where there is no cluster yet nobody serves.
std::optional<Excuse> ProgressChecker::find_excuse(const Operation& operation) {
  const uint64_t from_us = operation.invoked_us;
  const uint64_t to_us = operation.ended_us;
  const bool has_failed = operation.outcome != Outcome::ok;
  const bool is_newcomer = world().is_cluster() && operation.error == "LOADING";
  const bool needs_peers = world().shares_data() || is_newcomer;
  if (disturbances_.of_node(operation.node, from_us, to_us)) return Excuse::progress_own_node;
  if (needs_peers) {
    if (const std::optional<Excuse> fault = find_fault(from_us, to_us)) return fault;
  }
  if (operation.error == "OOM" && !is_quiet_) return Excuse::progress_oom;
  if (from_us < world().forming_until_us()) return Excuse::progress_forming;
  if (world().is_cluster() && operation.outcome == Outcome::refused && to_us < kFoundingUs) {
    return Excuse::progress_first_second;
  }
  if (has_failed && hits_.explains(reply_event_of(operation))) return Excuse::progress_fault_point;
  // ALL waits until a lost replica is replaced, and any level may wait for a resync that the
  // simulator has slowed down. CopiesChecker bounds that time.
  if (has_failed && from_us < all_in_sync_from_us_) {
    if (operation.is_at_all) return Excuse::progress_resync_at_all;
    if (QUORIS_LIMIT("data: resyncs go in tiny slices", false, true)) {
      return Excuse::progress_slow_resync;
    }
  }
  // TCP's back-off can outlast the grace period of a network fault.
  if (needs_peers && has_failed && had_stalled_link(world(), from_us)) {
    return Excuse::progress_retransmission;
  }
  if (!is_newcomer) return std::nullopt;
  Machine& machine = world().machine(operation.node);
  // A wiped node is refused until its former self is declared down, and then backs off once.
  const uint64_t refused_us = from_us - std::min(from_us, bus::BusOptions().refused_backoff_us);
  if (!machine.is_first_of_its_name() &&
      (find_fault(refused_us, to_us) || had_stalled_link(world(), refused_us))) {
    return Excuse::progress_join_backoff;
  }
  if (!has_good_clock(world(), machine)) return Excuse::progress_join_clock;
  return std::nullopt;
}

// Until the faults end, a failure only lowers the success rate, which on_end() judges.
void ProgressChecker::note_excused(Excuse reason) {
  if (is_quiet_) return excuse(reason);
  ++excused_[reason];
}

void ProgressChecker::on_operation(const Operation& operation) {
  const bool is_done = operation.outcome == Outcome::ok;
  if (const std::optional<Excuse> reason = find_excuse(operation)) {
    if (!is_done) note_excused(*reason);
    // One node that still starts excuses all there is where data is shared.
    if (world().shares_data() && is_quiet_ && is_done) ++kept_in_quiet_;
    return;
  }
  ++promised_;
  if (is_done || operation.command == "BGSAVE") {
    if (!is_done) note_excused(Excuse::progress_bgsave);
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
  const auto is_too_few = [this](uint64_t total) {
    return total >= kOperationsMin && kept_ * 100 < total * kPromisedPercent;
  };
  for (const auto& [reason, failures] : excused_) {
    if (is_too_few(promised_ + failures)) excuse(reason, failures);
  }
  if (is_too_few(promised_)) {
    complain(fmt::format("only {} of {} operations that nothing stood in the way of were done",
                         kept_, promised_));
  }
  if (kept_in_quiet_ == 0) complain("nothing at all was done after the faults had ended");
}

}  // namespace quoris::sim
