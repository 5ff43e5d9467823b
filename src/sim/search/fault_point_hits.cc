#include "sim/search/fault_point_hits.h"

#include <algorithm>
#include <array>

#include "cluster/data/request_faults.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/transport/pipe.h"
#include "command/errors.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

enum class FaultPointHits::Harm : uint8_t {
  given_up,        // a coordinator gives up an attempt: open requests of that node may fail
  refused,         // a primary refuses a request, which fails if a later one overtakes it
  out_of_sync,     // until the resync ends, ALL is refused, and a quorum may be missing
  restarted,       // work begins again, so a request that is hit repeatedly may time out
  lapsed_hold,     // the node starts requests during a split
  dropped_result,  // a retry cannot learn its outcome
  // These are rare branches, which show that one of the last two has hit a request.
  ended_by_fork,
  missed_result,
};

namespace {

using Harm = FaultPointHits::Harm;

struct HarmfulPoint {
  std::string_view name;
  Harm harm{};
};

constexpr auto kHarmfulPoints = std::to_array<HarmfulPoint>({
    {data::kLateWritePoint, Harm::given_up},
    {data::kLostAnswerPoint, Harm::given_up},
    {"data: the primary is overloaded", Harm::refused},
    {"data: a replica drops out of sync", Harm::out_of_sync},
    {"data: a deferred change is lost", Harm::out_of_sync},
    {"data: a resync replaces the backlog", Harm::out_of_sync},
    {"data: a send queue overflows", Harm::out_of_sync},
    {"data: the sequencer's replica falls behind", Harm::out_of_sync},
    {data::kStalledSendPoint, Harm::out_of_sync},
    {data::kSlowMovePoint, Harm::out_of_sync},
    {"data: a primary drops its locks", Harm::restarted},
    {"data: a request waits behind a redirect", Harm::restarted},
    {"member: a primary hands over without need", Harm::restarted},
    {"server: a hold lapses early", Harm::lapsed_hold},
    {"data: the result table is full", Harm::dropped_result},
    {"data: a fork ends an open request", Harm::ended_by_fork},
    {"data: a retry can neither run nor get a result", Harm::missed_result},
});

constexpr size_t kAnyMachine = SIZE_MAX;

// Covers the time in which a primary learns that a replica has dropped out, or has returned.
constexpr uint64_t kResyncCheckUs = 100'000;

// The shortest request-timeout that the search draws.
constexpr uint64_t kShortestTimeoutUs = 1'500'000;
constexpr size_t kRepeatedHits = 3;

}  // namespace

void FaultPointHits::note_mark(std::string_view name) {
  const auto row = std::ranges::find(kHarmfulPoints, name, &HarmfulPoint::name);
  if (row == kHarmfulPoints.end()) return;
  const Machine* const machine = world_.machine_in_turn();
  const size_t node = machine == nullptr ? kAnyMachine : machine->index();
  fired_us_[{row->harm, node}].push_back(world_.now_us());
  if (row->harm != Harm::out_of_sync) return;
  is_resyncing_ = true;
  resyncs_until_us_ = world_.now_us() + kResyncCheckUs;
}

void FaultPointHits::watch_resyncs() {
  if (!is_resyncing_ || world_.now_us() < resyncs_until_us_) return;
  resyncs_until_us_ = world_.now_us() + kResyncCheckUs;
  is_resyncing_ = !copies_in_disorder(world_).empty();
}

size_t FaultPointHits::count(Harm harm, size_t node, uint64_t since_us) const {
  size_t hits = 0;
  for (const auto& [key, times] : fired_us_) {
    const bool is_there = node == kAnyMachine || key.second == kAnyMachine || key.second == node;
    if (key.first != harm || !is_there) continue;
    hits += static_cast<size_t>(times.end() - std::ranges::lower_bound(times, since_us));
  }
  return hits;
}

bool FaultPointHits::explains_error(const ReplyEvent& reply) const {
  const auto is = [&reply](std::string_view code) { return reply.error.starts_with(code); };
  const auto has_met = [&](Harm harm, size_t node) { return count(harm, node, reply.sent_us) > 0; };
  // A read whose vote fails gets -NOPRIMARY.
  const bool lacks_replica = reply.is_at_all && reply.sent_us < resyncs_until_us_;
  const std::string_view cause = cause_of(reply.error);
  if (lacks_replica && (cause.starts_with("UNAVAILABLE") || is("NOPRIMARY"))) return true;
  if (!is("UNCERTAIN") && !is("NOPRIMARY")) return false;
  return has_met(Harm::given_up, reply.node) || has_met(Harm::refused, kAnyMachine) ||
         (has_met(Harm::dropped_result, kAnyMachine) &&
          has_met(Harm::missed_result, kAnyMachine)) ||
         (count(Harm::lapsed_hold, reply.node, 0) > 0 && has_met(Harm::ended_by_fork, reply.node));
}

bool FaultPointHits::explains(const ReplyEvent& reply) const {
  if (explains_error(reply)) return true;
  if (world_.now_us() - reply.sent_us < kShortestTimeoutUs) return false;
  const auto hits = [&](Harm harm) { return count(harm, kAnyMachine, reply.sent_us); };
  return reply.sent_us < resyncs_until_us_ ||
         hits(Harm::restarted) + hits(Harm::given_up) >= kRepeatedHits;
}

std::string_view cause_of(std::string_view error) {
  constexpr std::string_view kPrefix = command::errors::kDoneInPart.substr(1);
  return error.starts_with(kPrefix) ? error.substr(kPrefix.size()) : error;
}

ReplyEvent reply_event_of(const Operation& operation) {
  return {.node = operation.node,
          .command = operation.command,
          .error = operation.error,
          .sent_us = operation.invoked_us,
          .awaited_since_us = operation.invoked_us,
          .is_at_all = operation.is_at_all};
}

}  // namespace quoris::sim
