// How far another member's wall clock is from ours, and how long a round trip to it takes.
//
// An ack tells the peer's wall clock at a moment between ping and ack; taken for the middle, it is
// off by half the round trip at most. Of the recent samples the one with the shortest round trip
// counts, since what made the others longer (queues, busy loops) is what made them wrong. Samples
// are kept against our monotonic clock, so a jump of our wall clock shows at once. A sample that
// contradicts older ones by more than their errors says that the peer's clock jumped: those go.
//
// Precision: half of the shortest round trip, and the drift since that sample.
// Pure.
// Sources: Cristian 1989 (probabilistic clock synchronization), 4; the clock filter of NTP
// (RFC 5905, 10), of which only the minimum is taken; Marzullo 1984 for intervals that must meet.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/membership/moment.h"
#include "cluster/membership/options.h"

namespace quoris::membership {

class ClockEstimate {
 public:
  struct Reading {
    int64_t offset_us = 0;  // their wall clock less ours
    uint64_t rtt_us = 0;    // of the sample that counts
    // Monotonic times of two pings: that of the newest sample, and that of the last sample which
    // contradicted earlier ones (0: none has).
    uint64_t requested_us = 0;
    uint64_t jumped_us = 0;
  };

  // An ack has come now that says `their_wall_us`, for a ping sent at `sent_us` (monotonic).
  // REQUIRES: sent_us <= now.monotonic_us.
  void add(uint64_t sent_us, int64_t their_wall_us, Moment now, const Options& options);

  // Nothing without a sample that is young enough.
  [[nodiscard]] std::optional<Reading> read(Moment now, const Options& options) const;

  void clear() { samples_.clear(); }

 private:
  struct Sample {
    uint64_t taken_us = 0;     // our monotonic clock at the middle of the round trip
    uint64_t rtt_us = 0;       // how long that took
    int64_t wall_at_zero = 0;  // their wall clock less our monotonic clock
  };

  [[nodiscard]] static bool contradicts(const Sample& a, const Sample& b);

  std::vector<Sample> samples_;  // oldest first
  uint64_t jumped_us_ = 0;
};

// What is known of another member's two clocks. Both offsets are relative to our wall clock.
struct PeerClocks {
  std::optional<ClockEstimate::Reading> wall{};
  std::optional<ClockEstimate::Reading> cluster_time{};
};

}  // namespace quoris::membership
