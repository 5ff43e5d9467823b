#include "cluster/membership/cluster_time.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"

namespace quoris::membership {

namespace {

// A sample may be off by half its round trip. Lower: more starts have to sample twice.
constexpr uint64_t kStartRttMaxUs = 100'000;

bool is_delayed(const PeerClocks& peer) { return peer.wall && peer.wall->rtt_us > kStartRttMaxUs; }

}  // namespace

std::optional<int64_t> ClusterTime::read(Moment now) const {
  if (!is_known_) return std::nullopt;
  if (follows_wall_) return now.wall_us;
  QUORIS_ASSERT(now.monotonic_us >= anchor_us_);
  const auto passed_us = static_cast<int64_t>(now.monotonic_us - anchor_us_);
  const int64_t slewed_max_us = passed_us / kSlewDivisor;
  return time_at_anchor_us_ + passed_us + std::clamp(slew_us_, -slewed_max_us, slewed_max_us);
}

std::optional<uint64_t> ClusterTime::wants_samples_since_us(uint64_t monotonic_us) const {
  if (is_known_ && monotonic_us >= recheck_until_us_) return std::nullopt;
  return valid_since_us_;
}

int64_t ClusterTime::update(std::span<const PeerClocks> peers, size_t members, Moment now) {
  if (members <= 1) {
    set(0, now);
    follows_wall_ = true;
    return 0;
  }
  // A peer's clock seems to jump also when this node's monotonic clock has stood still, as in a
  // paused virtual machine. Then all older samples are wrong.
  for (const PeerClocks& peer : peers) {
    if (peer.wall && peer.wall->jumped_us > valid_since_us_) recheck(peer.wall->jumped_us);
  }
  const int64_t own_us = read(now).value_or(now.wall_us) - now.wall_us;
  std::vector<int64_t> walls_us = offsets_of(peers, &PeerClocks::wall, own_us);
  walls_us.push_back(0);
  std::vector<int64_t> times_us = offsets_of(peers, &PeerClocks::cluster_time, own_us);
  if (is_known_) times_us.push_back(own_us);
  const bool has_all_clocks = walls_us.size() >= members;
  const std::optional<Median> any_walls = median_of(std::move(walls_us), members);
  QUORIS_ASSERT(any_walls.has_value());
  const std::optional<Median> walls = any_walls->has_majority ? any_walls : std::nullopt;
  std::optional<Median> times = median_of(std::move(times_us), members);
  // Members that compromise at the same moment may do so on different medians.
  if (times) times->has_majority = times->has_loose_majority;
  if (!is_known_) {
    // A delayed sample would start the time with an error that takes long to slew away.
    const bool has_asked_again = recheck_until_us_ != 0;
    if (!has_asked_again && std::ranges::any_of(peers, is_delayed)) {
      recheck(now.monotonic_us);
    } else {
      begin(walls, times, now);
      if (!is_known_) compromise(*any_walls, has_all_clocks, now);
    }
    return 0;
  }
  QUORIS_ASSERT(times.has_value());
  return follow(walls ? *walls : *times, own_us, now);
}

// A difference that the round trip can explain counts as none, so that delays never move the time.
std::vector<int64_t> ClusterTime::offsets_of(std::span<const PeerClocks> peers, Source source,
                                             int64_t own_us) const {
  std::vector<int64_t> offsets_us;
  for (const PeerClocks& peer : peers) {
    const std::optional<ClockEstimate::Reading>& reading = peer.*source;
    if (!reading || reading->requested_us < valid_since_us_) continue;
    // A process was frozen meanwhile: such a sample would agree with almost any clock.
    if (reading->rtt_us / 2 > static_cast<uint64_t>(limit_us_)) continue;
    const bool is_equal =
        std::abs(reading->offset_us - own_us) <= static_cast<int64_t>(reading->rtt_us / 2);
    offsets_us.push_back(is_equal ? own_us : reading->offset_us);
  }
  return offsets_us;
}

// The later of two middle values counts: all members choose the same one, and a machine that was
// paused is behind, never ahead.
std::optional<ClusterTime::Median> ClusterTime::median_of(std::vector<int64_t> offsets_us,
                                                          size_t members) const {
  if (offsets_us.empty()) return std::nullopt;
  std::ranges::sort(offsets_us);
  const int64_t median_us = offsets_us[offsets_us.size() / 2];
  const auto is_majority_within = [&](int64_t limit_us) {
    const auto agreeing = std::ranges::count_if(
        offsets_us, [&](int64_t offset_us) { return std::abs(offset_us - median_us) <= limit_us; });
    return static_cast<size_t>(agreeing) > members / 2;
  };
  return Median{.offset_us = median_us,
                .has_majority = is_majority_within(limit_us_),
                .has_loose_majority = is_majority_within(std::max(limit_us_, kCompromiseLimitUs))};
}

// The other members may be slewing. This node starts at their time, unless a majority of the wall
// clocks contradicts it.
void ClusterTime::begin(const std::optional<Median>& walls, const std::optional<Median>& times,
                        Moment now) {
  if (times && (!walls || std::abs(walls->offset_us - times->offset_us) <= limit_us_)) {
    set(times->offset_us, now);
  } else if (walls) {
    set(walls->offset_us, now);
  }
}

void ClusterTime::compromise(const Median& walls, bool has_all_clocks, Moment now) {
  const bool has_fresh_samples = now.monotonic_us < recheck_until_us_;
  if (!walls.has_loose_majority) {
    if (!has_fresh_samples) compromise_due_us_.reset();
    return;
  }
  if (!compromise_due_us_) compromise_due_us_ = now.monotonic_us + kCompromiseWaitUs;
  if (!has_all_clocks && now.monotonic_us < *compromise_due_us_) return;
  // A clock may have been corrected since its sample.
  if (!has_fresh_samples) return recheck(now.monotonic_us);
  began_with_compromise_ = true;
  set(walls.offset_us, now);
}

int64_t ClusterTime::follow(const Median& reference, int64_t own_us, Moment now) {
  const int64_t error_us = reference.offset_us - own_us;
  set(own_us, now);
  if (std::abs(error_us) <= limit_us_) {
    error_us_ = slew_us_ = error_us;
    return 0;
  }
  if (!reference.has_majority) {
    QUORIS_REACHED("membership: the cluster time is off, and no majority corrects it");
    error_us_ = error_us;
    return 0;
  }
  if (now.monotonic_us >= recheck_until_us_) {
    recheck(now.monotonic_us);
    return 0;
  }
  QUORIS_REACHED("membership: the cluster time steps");
  set(reference.offset_us, now);
  return error_us;
}

void ClusterTime::recheck(uint64_t since_us) {
  valid_since_us_ = since_us;
  recheck_until_us_ = since_us + kRecheckUs;
}

void ClusterTime::set(int64_t offset_us, Moment now) {
  is_known_ = true;
  follows_wall_ = false;
  anchor_us_ = now.monotonic_us;
  time_at_anchor_us_ = now.wall_us + offset_us;
  slew_us_ = 0;
  error_us_ = 0;
}

}  // namespace quoris::membership
