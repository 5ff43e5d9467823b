// ClusterTime: the time by which a member expires keys and stamps writes.
//
// It is the monotonic clock plus an offset, so a jump of this node's wall clock does not move it.
// The reference is the median of the members' wall clocks if a majority of the members agrees with
// that median; otherwise it is the median of their cluster times. The offset slews toward a near
// reference, steps to a distant one only if a majority agrees with it in fresh samples, and stays
// in all other cases. A lone member follows its wall clock.
//
// After a start the time is unknown, until a majority of the wall clocks agrees or a member that
// knows the time has answered. Machines that boot without NTP may never agree. They compromise on
// the median, if a majority of their clocks is within kCompromiseLimitUs of it.
//
// Invariants: a known time stays known. It goes back only in a step. Pure.
// Sources: the Berkeley algorithm (Gusella and Zatti 1989); slew and step as in NTP (RFC 5905, 11).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "cluster/membership/clock_estimate.h"

namespace quoris::membership {

class ClusterTime {
 public:
  // A slewing clock gains or loses 1 us in so many. Smaller: a TTL that runs meanwhile is less
  // exact. Larger: an error lasts longer; above 1,000 the slew cannot keep up with drift.
  static constexpr int64_t kSlewDivisor = 100;

  // A step uses only samples that were requested at most so long ago. It has to exceed a round
  // trip. Longer: two clocks that were wrong one after the other may count as a majority.
  static constexpr uint64_t kRecheckUs = 1'000'000;

  // Hardware clocks count whole seconds, and drift while the power is off. Larger: a start may
  // expire keys earlier by that much. Smaller: more starts wait for NTP.
  static constexpr int64_t kCompromiseLimitUs = 10'000'000;

  // A compromise waits so long for missing clocks, which may complete a majority that agrees.
  static constexpr uint64_t kCompromiseWaitUs = 2'000'000;

  // Two clocks agree if they differ by at most `limit_us`.
  explicit ClusterTime(int64_t limit_us) : limit_us_(limit_us) {}

  // `peers`: the other members that are not down. `members` counts all, this node included.
  // Returns the size of the step that the time has made; 0 if it has made none.
  int64_t update(std::span<const PeerClocks> peers, size_t members, Moment now);

  [[nodiscard]] bool is_known() const { return is_known_; }

  [[nodiscard]] bool began_with_compromise() const { return began_with_compromise_; }

  // Microseconds since 1970; nothing while the time is unknown.
  [[nodiscard]] std::optional<int64_t> read(Moment now) const;

  // The reference less this node's time, at the last update. Beyond the limit, the node is behind
  // other members, and no majority says which of them is right.
  [[nodiscard]] int64_t error_us() const { return error_us_; }

  // If set, the owner is to sample at once each peer that has no sample requested since then.
  [[nodiscard]] std::optional<uint64_t> wants_samples_since_us(uint64_t monotonic_us) const;

 private:
  // Offsets are relative to this node's wall clock, as those of ClockEstimate are.
  struct Median {
    int64_t offset_us = 0;
    bool has_majority = false;
    bool has_loose_majority = false;  // within kCompromiseLimitUs
  };

  using Source = std::optional<ClockEstimate::Reading> PeerClocks::*;

  [[nodiscard]] std::vector<int64_t> offsets_of(std::span<const PeerClocks> peers, Source source,
                                                int64_t own_us) const;
  [[nodiscard]] std::optional<Median> median_of(std::vector<int64_t> offsets_us,
                                                size_t members) const;
  void begin(const std::optional<Median>& walls, const std::optional<Median>& times, Moment now);
  void compromise(const Median& walls, bool has_all_clocks, Moment now);
  int64_t follow(const Median& reference, int64_t own_us, Moment now);
  void recheck(uint64_t since_us);
  void set(int64_t offset_us, Moment now);

  int64_t limit_us_;
  bool is_known_ = false;
  bool follows_wall_ = false;
  bool began_with_compromise_ = false;
  std::optional<uint64_t> compromise_due_us_;
  uint64_t anchor_us_ = 0;  // on the monotonic clock
  int64_t time_at_anchor_us_ = 0;
  int64_t slew_us_ = 0;  // to be added from the anchor on
  int64_t error_us_ = 0;
  uint64_t valid_since_us_ = 0;  // samples that were requested earlier are ignored
  uint64_t recheck_until_us_ = 0;
};

}  // namespace quoris::membership
