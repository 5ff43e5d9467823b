#include "sim/check/service_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/fault_point.h"
#include "command/errors.h"
#include "server/runtime/runtime.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"
#include "sites/replicaof/replicaof.h"

namespace quoris::sim {

namespace {

// Other errors, such as -OOM or -NOREPLICAS, follow from the command or from a setting.
bool reports_outage(std::string_view error) {
  static constexpr auto kPrefixes = std::to_array<std::string_view>(
      {"BUSY ", "CLOSED by the node", "CLUSTERDOWN", "LOADING", "MISCONF", "NOPRIMARY", "TRYAGAIN",
       "UNAVAILABLE", "UNCERTAIN", "the connection broke"});
  if (cause_of(error).starts_with("OOM ")) return false;
  return std::ranges::any_of(kPrefixes, [&](auto prefix) { return error.starts_with(prefix); });
}

bool may_block(std::string_view command) {
  static constexpr auto kPrefixes =
      std::to_array<std::string_view>({"BL", "BR", "BZ", "WAIT", "XREAD"});
  return std::ranges::any_of(kPrefixes, [&](auto prefix) { return command.starts_with(prefix); });
}

// Returns true if the reply refuses a read at ALL because the vote on its own key is tied.
bool meets_tie(World& world, const ReplyEvent& reply) {
  if (!reply.is_at_all || !reply.error.contains("(value-disputed)")) return false;
  for (size_t i = 0; i < world.nodes(); ++i) {
    const data::Replicator* const replicator = replicator_of(world.machine(i));
    if (replicator != nullptr && replicator->behind().has_tie) return true;
  }
  return false;
}

}  // namespace

bool has_outrun_tiny_backlog(World& world) {
  constexpr uint64_t kTinyBacklogBytes = uint64_t{64} << 10;
  const topology::ClusterMap* const map = newest_map(world);
  if (map == nullptr) return false;
  for (size_t i = 0; i < map->partitions.size(); ++i) {
    const topology::Partition& entry = map->partitions[i];
    Machine* const primary = machine_of(world, entry.primary.node);
    if (primary == nullptr || partitions_on(*primary) != map->partitions.size()) continue;
    if (primary->node()->runtime().values().repl_backlog_size > kTinyBacklogBytes) continue;
    const data::Partition& partition = partition_on(*primary, static_cast<PartitionIndex>(i));
    const auto is_outrun = [&partition](NodeNumber node) {
      return !partition.leadership().progress().has_acknowledged(node, 0) &&
             partition.replica().resync_sender().resyncs_with(node);
    };
    if (partition.is_led_here() && std::ranges::any_of(entry.replicas, is_outrun)) return true;
  }
  return false;
}

void ServiceChecker::note_fault() {
  faulty_until_us_ = world().now_us();
  calm_since_us_ = kNever;
}

bool ServiceChecker::is_disturbed() {
  const uint64_t now_us = world().now_us();
  if (faulty_until_us_ != 0 && now_us < faulty_until_us_ + Disturbances::kGraceUs) return true;
  if (disturbances_.of_network(now_us, now_us)) return true;
  for (size_t node = 0; node < world().nodes(); ++node) {
    Machine& machine = world().machine(node);
    if (!machine.is_deployed()) continue;
    if (!machine.is_serving() || disturbances_.of_node(node, now_us, now_us)) return true;
  }
  return false;
}

void ServiceChecker::watch_promotion(Machine& machine) {
  if (!machine.is_serving()) return;
  const auto& source = machine.node()->runtime().upstream().source;
  if (!source || !source->is_promoting) return;
  const server::Replicaof& replicaof = machine.node()->modules().replicaof;
  if (!replicaof.keeps_link()) return;
  const uint64_t offset = replicaof.status().applied_offset;
  if (std::exchange(promotion_offset_, offset) < offset) promotion_advanced_us_ = world().now_us();
}

void ServiceChecker::on_turn(Machine& machine) {
  constexpr uint64_t kCheckUs = 100'000;
  if (machine.runs_long_script()) note_fault();
  watch_promotion(machine);
  const uint64_t now_us = world().now_us();
  if (now_us < next_check_us_) return;
  const bool was_outrun = outrun_until_us_ == next_check_us_;
  next_check_us_ = now_us + kCheckUs;
  if (is_disturbed()) {
    calm_since_us_ = kNever;
  } else if (calm_since_us_ == kNever && now_us > world().forming_until_us() + kCheckUs &&
             is_healthy(world())) {
    calm_since_us_ = now_us;
  }
  if (calm_since_us_ == kNever) return;
  // The replica's installation outlasts the primary's part of the resync.
  if ((was_outrun && !copies_in_disorder(world()).empty()) || has_outrun_tiny_backlog(world())) {
    outrun_until_us_ = next_check_us_;
  }
}

void ServiceChecker::on_client_reply(const ReplyEvent& reply) {
  const bool is_calm = calm_since_us_ != kNever && world().machine(reply.node).is_deployed();
  if (is_calm) QUORIS_REACHED("sim: a reply is judged in a calm cluster");
  const uint64_t now_us = world().now_us();
  const bool is_outage = reports_outage(reply.error);
  if (!is_outage && now_us - reply.awaited_since_us <= kWaitMaxUs) return;
  if (!is_calm || is_disturbed()) return excuse(Excuse::service_not_calm);
  const uint64_t waited_us = now_us - std::max(reply.awaited_since_us, calm_since_us_);
  const bool is_full_sync = reply.error == command::errors::kCopyingSource ||
                            reply.error == server::kPromotionWhileLoading;
  const bool awaits_resync = reply.sent_us < outrun_until_us_ && reply.is_at_all &&
                             cause_of(reply.error).starts_with("UNAVAILABLE");
  const bool has_failed = is_outage &&
                          !excuse_if(reply.sent_us < calm_since_us_, Excuse::service_not_calm) &&
                          !excuse_if(is_full_sync, Excuse::service_replicaof) &&
                          !excuse_if(awaits_resync, Excuse::service_tiny_backlog);
  if (!has_failed) {
    if (waited_us <= kWaitMaxUs) return;
    const bool awaits_promotion =
        reply.command == "REPLICAOF" && now_us - promotion_advanced_us_ <= kWaitMaxUs;
    if (may_block(reply.command) || awaits_promotion) return excuse(Excuse::service_blocking);
    if (reply.may_wait) return excuse(Excuse::service_long_wait);
  }
  if (hits_.explains(reply)) return excuse(Excuse::service_fault_point);
  if (meets_tie(world(), reply)) return excuse(Excuse::damage_tie);
  complain(fmt::format("{} us: {}: {} at node {} gets '{}' after {} us; calm since {} us", now_us,
                       has_failed ? "an error without a fault" : "starvation", reply.command,
                       reply.node + 1, reply.error.empty() ? "its reply" : reply.error, waited_us,
                       calm_since_us_));
}

void ServiceChecker::on_operation(const Operation& operation) {
  on_client_reply(reply_event_of(operation));
}

}  // namespace quoris::sim
