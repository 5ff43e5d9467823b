#include "tools/continuous/retention.h"

#include <algorithm>
#include <optional>

#include "base/planted.h"
#include "base/units.h"

namespace quoris::tools::continuous {

namespace {

constexpr int64_t kRetentionDayMs = kSecondsPerDay * kMsPerSecond;
constexpr int64_t kRetentionWeekMs = 7 * kRetentionDayMs;
constexpr size_t kDailyStates = 7;

// A base's stamp may come from a wrong clock. It is no later than now, and no earlier than the
// stamps before it.
std::vector<int64_t> plausible_times(std::span<const KeptBase> bases, int64_t now_ms) {
  std::vector<int64_t> times(bases.size());
  int64_t later_ms = now_ms;
  for (size_t i = bases.size(); i-- > 0;) {
    if (bases[i].id.time_ms <= now_ms) later_ms = bases[i].id.time_ms;
    times[i] = later_ms;
  }
  for (size_t i = 1; i < times.size(); ++i) times[i] = std::max(times[i], times[i - 1]);
  return times;
}

bool has_passed(const RetentionTime& time, int64_t since_ms, int64_t span_ms, size_t later_bases) {
  const bool is_certain = later_bases >= kLastGoodStates || time.quiet_ms >= span_ms ||
                          QUORIS_PLANTED("retention: a clock jump removes the last states");
  return is_certain && since_ms + span_ms <= time.now_ms;
}

bool precedes_continuation(std::span<const KeptBase> bases, size_t base, const Marks& marks) {
  return bases[base].ends_in_gap && bases[base + 1].id.history != bases[base].id.history &&
         std::ranges::contains(marks.continuations, bases[base + 1].id.history);
}

// --release releases the last base before a gap if it is that base's time, or the gap had ended.
bool awaits_release(std::span<const KeptBase> bases, size_t base, const Retention& retention) {
  if (QUORIS_PLANTED("loss: a backup prunes the state before a gap")) return false;
  const int64_t release_ms = retention.options.release_ms;
  return bases[base].ends_in_gap && !precedes_continuation(bases, base, retention.marks) &&
         bases[base].id.time_ms != release_ms && bases[base + 1].id.time_ms > release_ms;
}

// Returns the position of the base from which the state before the last flush is replayed.
std::optional<size_t> base_of_flush(std::span<const KeptBase> bases, const Retention& retention) {
  const std::optional<Base>& flush = retention.marks.flush;
  if (!flush || retention.options.has_retention ||
      flush->time_ms + kRetentionWeekMs <= retention.time.now_ms ||
      QUORIS_PLANTED("retention: the state before a flush expires with the journal")) {
    return std::nullopt;
  }
  for (size_t i = bases.size(); i-- > 0;) {
    if (bases[i].id.history == flush->history && bases[i].id.offset <= flush->offset) return i;
  }
  return std::nullopt;
}

}  // namespace

std::vector<Fate> Retention::fates(std::span<const KeptBase> bases,
                                   std::span<const Base> dailies) const {
  const std::vector<int64_t> times = plausible_times(bases, time.now_ms);
  const std::optional<size_t> flushed = base_of_flush(bases, *this);
  std::vector<Fate> fates(bases.size(), Fate::keep);
  int64_t last_day = dailies.empty() ? -1 : dailies.back().time_ms / kRetentionDayMs;
  for (size_t i = 0; i + 1 < bases.size(); ++i) {
    const size_t later = bases.size() - 1 - i;
    const int64_t day = bases[i].id.time_ms / kRetentionDayMs;
    if (awaits_release(bases, i, *this) ||
        (precedes_continuation(bases, i, marks) && !has_lost_site_expired(times[i + 1], later))) {
      fates[i] = Fate::hold;
    } else if (!has_passed(time, times[i + 1], options.retention_ms, later)) {
      continue;
    } else if (flushed && i >= *flushed && bases[i].id.history == bases[*flushed].id.history) {
      // The journal stays from there on, so one base a day suffices.
      const bool is_edge = i == *flushed || bases[i].ends_in_gap || bases[i - 1].ends_in_gap;
      fates[i] = is_edge || day != last_day ? Fate::keep : Fate::remove;
    } else {
      fates[i] = day != last_day && !options.has_retention ? Fate::daily : Fate::remove;
    }
    last_day = day;
  }
  return fates;
}

size_t Retention::expired_dailies(std::span<const Base> dailies) const {
  size_t count = dailies.size() - std::min(dailies.size(), kDailyStates);
  while (options.has_retention && count < dailies.size() &&
         dailies[count].time_ms + options.retention_ms <= time.now_ms) {
    ++count;
  }
  return count;
}

bool Retention::has_lost_site_expired(int64_t continued_ms, size_t later_bases) const {
  const int64_t span_ms =
      options.has_retention ? std::min(options.retention_ms, kRetentionWeekMs) : kRetentionWeekMs;
  return has_passed(time, continued_ms, span_ms, later_bases);
}

int64_t Retention::newest_held_ms(std::span<const KeptBase> bases) const {
  int64_t time_ms = 0;
  for (size_t base = 0; base < bases.size(); ++base) {
    if (awaits_release(bases, base, *this)) time_ms = std::max(time_ms, bases[base].id.time_ms);
  }
  return time_ms;
}

}  // namespace quoris::tools::continuous
