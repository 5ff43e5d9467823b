#include "cluster/control/timekeeper.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "base/units.h"

namespace quoris::control {

namespace {

// A start without a majority is common; the warning about an unknown time waits for so long.
constexpr uint64_t kUnknownTimeWarningUs = 5'000'000;

}  // namespace

membership::Moment Timekeeper::moment() const {
  membership::Moment now{.monotonic_us = context_.now_us(),
                         .wall_us = context_.env.clock.wall_us()};
  now.cluster_us = time_.read(now);
  return now;
}

std::optional<int64_t> Timekeeper::cluster_time_us() const {
  const membership::Moment now = moment();
  const bool uses_wall =
      (now.cluster_us && QUORIS_PLANTED("control: a member's time follows its own wall clock")) ||
      (!now.cluster_us && QUORIS_PLANTED("control: the wall clock counts until the time is known"));
  return uses_wall ? now.wall_us : now.cluster_us;
}

bool Timekeeper::adjust(membership::Gossip& gossip, const raft::Raft& raft,
                        const topology::ClusterMap& known_map) {
  const membership::Moment now = moment();
  const std::vector<membership::PeerClocks> clocks = gossip.clocks(now);
  const auto knows_time = [](const auto& peer) { return peer.cluster_time.has_value(); };
  const bool is_cold_start = !time_.is_known() && std::ranges::none_of(clocks, knows_time);
  // A cold start does not wait for non-voters that are down. Otherwise a cluster with a leader
  // could stay without leases, and so without the moves that remove its lost members.
  const auto counts = [&](const topology::Member& member) {
    return !is_cold_start || member.state != topology::MemberState::down ||
           member.number == context_.self.number || raft.configuration().is_voter(member.number) ||
           gossip.clock(member.number, now).has_value();
  };
  const auto members = std::ranges::count_if(known_map.members, counts);
  const int64_t step_us = time_.update(clocks, static_cast<size_t>(members), now);
  if (const auto since_us = time_.wants_samples_since_us(now.monotonic_us)) {
    gossip.sample_clocks(*since_us, now);
  }
  if (step_us != 0) {
    context_.log.write(
        LogLevel::warning,
        "cluster: adjusted the cluster time by {} ms to match the majority of the nodes' clocks. "
        "Keys with a TTL may expire that much earlier or later; check NTP on all nodes",
        step_us / int64_t{kUsPerMs});
  }
  log_clock(now, raft.leader() != raft::kNobody);
  if (now.cluster_us || !time_.is_known()) return false;
  context_.conditions.clear(Condition::clocks_disagree);
  if (time_.began_with_compromise()) {
    context_.log.write(LogLevel::warning,
                       "cluster: no majority of the nodes' clocks is within {} ms, so the cluster "
                       "time starts at their median. Keys with a TTL may expire early or late; "
                       "check NTP on all nodes",
                       context_.options.clock_limit_us / int64_t{kUsPerMs});
  }
  return true;
}

void Timekeeper::log_clock(const membership::Moment& now, bool has_leader) {
  const std::optional<int64_t> time_us = time_.read(now);
  if (!time_us) {
    if (!time_warning_due_us_) time_warning_due_us_ = now.monotonic_us + kUnknownTimeWarningUs;
    if (now.monotonic_us < *time_warning_due_us_ || !has_leader) return;
    time_warning_due_us_ = UINT64_MAX;
    context_.conditions.raise(Condition::clocks_disagree);
    context_.log.write(LogLevel::warning,
                       "cluster: this node serves no data, because the nodes' clocks disagree: a "
                       "majority must be within {} s of each other. Check NTP on all nodes",
                       membership::ClusterTime::kCompromiseLimitUs / int64_t{kUsPerSecond});
    return;
  }
  const int64_t off_us = now.wall_us - *time_us;
  // A clock near the limit is not reported again and again.
  const bool is_off =
      std::abs(off_us) > context_.options.clock_limit_us / (is_wall_clock_off_ ? 2 : 1);
  if (std::exchange(is_wall_clock_off_, is_off) == is_off) return;
  if (is_off) {
    context_.log.write(LogLevel::warning,
                       "cluster: this node's wall clock is {} ms off the cluster time, on which "
                       "the majority of the nodes agrees; check NTP on this machine",
                       off_us / int64_t{kUsPerMs});
  } else {
    context_.log.write(LogLevel::notice,
                       "cluster: this node's wall clock agrees with the cluster time again");
  }
}

int64_t Timekeeper::against_cluster_time(int64_t wall_offset_us) const {
  // A peer's clock may read anything.
  constexpr int64_t kOffsetMax = int64_t{1} << 61;
  const membership::Moment now = moment();
  return std::clamp(wall_offset_us, -kOffsetMax, kOffsetMax) +
         (now.wall_us - now.cluster_us.value_or(now.wall_us));
}

}  // namespace quoris::control
