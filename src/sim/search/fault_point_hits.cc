#include "sim/search/fault_point_hits.h"

#include <algorithm>
#include <array>

#include "cluster/data/request_faults.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/transport/pipe.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

enum class FaultPointHits::Harm : uint8_t {
  given_up,     // a coordinator gives up an attempt: open requests of that node may fail
  refused,      // a primary refuses a request, which fails if a later one overtakes it
  out_of_sync,  // until the resync ends, ALL is refused, and a quorum may be missing
  restarted,    // work begins again, so a request that is hit repeatedly may time out
  lapsed_hold,  // the node answers -LOADING until it has split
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
    {"data: a send queue overflows", Harm::out_of_sync},
    {"data: the sequencer's replica falls behind", Harm::out_of_sync},
    {data::kStalledSendPoint, Harm::out_of_sync},
    {data::kSlowMovePoint, Harm::out_of_sync},
    {"data: a primary drops its locks", Harm::restarted},
    {"member: a primary hands over without need", Harm::restarted},
    {"server: a hold lapses early", Harm::lapsed_hold},
});

constexpr size_t kAnyMachine = SIZE_MAX;

// Covers the time in which a primary learns that a replica has dropped out, or has returned.
constexpr uint64_t kResyncCheckUs = 100'000;

// The shortest request-timeout that the search draws.
constexpr uint64_t kShortestTimeoutUs = 1'500'000;
constexpr size_t kRepeatedHits = 3;

}  // namespace

void FaultPointHits::note_fired(std::string_view point) {
  const auto row = std::ranges::find(kHarmfulPoints, point, &HarmfulPoint::name);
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

bool FaultPointHits::explains(const ReplyEvent& reply) const {
  const auto is = [&reply](std::string_view code) { return reply.error.starts_with(code); };
  const auto hits = [&](Harm harm, size_t node) { return count(harm, node, reply.sent_us); };
  if (is("LOADING")) return hits(Harm::lapsed_hold, reply.node) > 0;
  const bool has_met_resync = reply.sent_us < resyncs_until_us_;
  if (is("UNAVAILABLE") && reply.is_at_all && has_met_resync) return true;
  if (is("UNCERTAIN") || is("NOPRIMARY")) {
    if (hits(Harm::given_up, reply.node) + hits(Harm::refused, kAnyMachine) > 0) return true;
  }
  if (world_.now_us() - reply.sent_us < kShortestTimeoutUs) return false;
  return has_met_resync ||
         hits(Harm::restarted, kAnyMachine) + hits(Harm::given_up, kAnyMachine) >= kRepeatedHits;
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
