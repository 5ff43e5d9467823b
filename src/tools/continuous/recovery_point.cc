#include "tools/continuous/recovery_point.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "command/args.h"
#include "store/render/partition_flush.h"
#include "tools/restore/moment.h"

namespace quoris::tools::continuous {

namespace {

using restore::format_time;

struct JournalFlush {
  RecoveryPoint before;
  std::string what;
};

// A flush that has reached these partitions one by one.
struct FlushParts {
  std::string what = {};
  std::set<uint64_t> partitions = {};
  int64_t last_ms = 0;
};

// What the journal between two bases holds, by one kind of marks.
struct Findings {
  RecoveryPoint last;
  std::optional<RecoveryPoint> until = std::nullopt;  // the last mark up to the wanted time
  std::optional<JournalFlush> flush = std::nullopt;   // the last one up to that time
  std::optional<JournalFlush> previous_flush = std::nullopt;
  int64_t flush_ms = 0;
  bool has_passed = false;  // the wanted time
  bool ends_within_flush = false;
  Status status = ok();
};

class JournalSurvey {
 public:
  JournalSurvey(int64_t until_ms, KeySelection selection, uint64_t database)
      : until_ms_(until_ms), selection_(std::move(selection)), database_(database) {}

  Findings run(const Reader& reader, size_t index) {
    const Base& base = reader.catalog.bases[index];
    by_ping_.last = by_arrival_.last = {index, base.offset, base.time_ms};
    Status status = reader.scan(index, [this](const StoredTransaction& transaction) {
      take(transaction);
      return !by_arrival_.has_passed || !(has_plain_ping_ || by_ping_.has_passed);
    });
    // No PING will follow the last writes before a gap.
    if (status && reader.catalog.ends_in_gap(index) && by_ping_.last.offset > last_ping_end_) {
      by_ping_.last.time_ms = std::max(by_ping_.last.time_ms + 1, by_arrival_.last.time_ms);
      note_mark(by_ping_);
    }
    Findings& found = has_timed_ping_ && !has_plain_ping_ ? by_ping_ : by_arrival_;
    found.status = std::move(status);
    found.ends_within_flush = is_within_parts();
    return found;
  }

 private:
  void take(const StoredTransaction& transaction) {
    using command::is;
    by_arrival_.last.time_ms = transaction.arrived_ms;
    std::string flushed;
    for (const auto& words : transaction.commands) {
      if (is(words[0], "SELECT")) database_ = parse_uint64(words.back()).value_or(0);
      if (std::string what = flushed_by(words[0], words.back()); !what.empty())
        flushed = std::move(what);
      // `PING 0` tells of lost messages.
      if (!is(words[0], "PING") || words.back() == "0") continue;
      const std::optional<int64_t> time_ms = parse_int64(words.back());
      (time_ms ? has_timed_ping_ : has_plain_ping_) = true;
      if (!time_ms) continue;
      by_ping_.last.time_ms = *time_ms;
      last_ping_end_ = transaction.end;
      note_mark(by_ping_);
    }
    for (Findings* found : {&by_ping_, &by_arrival_}) {
      if (!flushed.empty()) note_flush(*found, flushed);
      found->last.offset = transaction.end;
    }
    note_mark(by_arrival_);
  }

  // Returns what a flush that begins with this command removes, or nothing.
  std::string flushed_by(std::string_view name, std::string_view last_word) {
    using command::is;
    const auto part = is(name, "UNLINK") ? store::parse_flush_marker(last_word) : std::nullopt;
    const bool is_all = part ? part->is_all : is(name, "FLUSHALL");
    if (!is_all && !part && !is(name, "FLUSHDB")) return {};
    if (!is_all && !selection_.has(static_cast<DbIndex>(database_))) return {};
    std::string what = is_all ? "all databases" : fmt::format("database {}", database_);
    const bool continues = part && is_within_parts() && parts_.what == what &&
                           !parts_.partitions.contains(part->partition);
    if (!continues) parts_ = {.what = what};
    if (part) parts_.partitions.insert(part->partition);
    parts_.last_ms = by_ping_.last.time_ms;
    return continues ? std::string() : what;
  }

  [[nodiscard]] bool is_within_parts() const {
    constexpr int64_t kPauseMaxMs = 10 * kMsPerSecond;
    return !parts_.partitions.empty() && by_ping_.last.time_ms <= parts_.last_ms + kPauseMaxMs;
  }

  // If a clock was set back, the first passage counts, so that no later write is restored.
  void note_mark(Findings& found) const {
    found.has_passed = found.has_passed || found.last.time_ms > until_ms_;
    if (!found.has_passed) found.until = found.last;
  }

  // Flushes between the same marks get distinct times, so that --until can name each.
  void note_flush(Findings& found, const std::string& what) const {
    RecoveryPoint before = found.last;
    before.time_ms = found.flush_ms = std::max(before.time_ms, found.flush_ms + 1);
    if (before.time_ms > until_ms_) return;
    found.previous_flush = std::exchange(found.flush, JournalFlush{before, what});
  }

  int64_t until_ms_;
  KeySelection selection_;
  uint64_t database_;
  FlushParts parts_;
  Findings by_ping_;
  Findings by_arrival_;
  uint64_t last_ping_end_ = 0;
  bool has_timed_ping_ = false;
  bool has_plain_ping_ = false;
};

class PointChooser {
 public:
  PointChooser(const Reader& reader, const restore::Options& options, int64_t until_ms)
      : reader_(reader), bases_(reader.catalog.bases), options_(options), until_ms_(until_ms) {}

  [[nodiscard]] Result<RecoveryPoint> newest() const {
    warn_of_last_gap();
    const Findings found = survey(bases_.size() - 1);
    return found.status ? accept(found.last) : incomplete(found, found.status.error().message);
  }

  [[nodiscard]] Result<RecoveryPoint> daily() const {
    const Base& base = bases_.front();
    reader_.print("the moment is that of the daily state of " + format_time(base.time_ms));
    if (options_.until && until_ms_ > base.time_ms) {
      reader_.print(fmt::format("WARNING: that is {} s earlier than --until, whose journal is gone",
                                (until_ms_ - base.time_ms) / kMsPerSecond));
    }
    return RecoveryPoint{0, base.offset, base.time_ms};
  }

  [[nodiscard]] Result<RecoveryPoint> at_time() const {
    for (size_t base = bases_.size(); base-- > 0;) {
      Findings found = survey(base);
      if (!found.until && is_base_in_time(found))
        found.until = {base, bases_[base].offset, bases_[base].time_ms};
      if (!found.until) continue;
      if (found.has_passed || found.until->time_ms == until_ms_) return accept(*found.until);
      found.last = *found.until;
      if (!found.status) return incomplete(found, found.status.error().message);
      if (reader_.catalog.is_continued(base)) return accept(*found.until);
      if (base + 1 == bases_.size())
        return incomplete(found, "the backup has not reached " + format_time(until_ms_));
      return incomplete(found,
                        "the backup has a gap until " + format_time(bases_[base + 1].time_ms));
    }
    return too_early("the backup doesn't reach back to " + format_time(until_ms_));
  }

  [[nodiscard]] Result<RecoveryPoint> before_flush(int64_t now_ms) const {
    int64_t end_ms = 0;
    for (size_t base = bases_.size(); base-- > 0;) {
      Findings found = survey(base);
      // A base may have to be downloaded, and only the database of a flush depends on it.
      if (found.flush || !options_.filler.selection.databases.empty()) {
        const Result<Archive> archive = reader_.open_base(base);
        if (!archive) return archive.error();
        if (const uint64_t db = archive->manifest().stream_database; db > 0)
          found = survey(base, db);
      }
      end_ms = std::max(end_ms, found.last.time_ms);
      if (base + 1 == bases_.size() && !options_.until) {
        reader_.print(fmt::format("the backup ends at {}, and knows of no later flush",
                                  format_time(found.last.time_ms)));
      }
      if (!found.has_passed && bases_[base].time_ms <= until_ms_) {
        if (const Status whole = check_no_flush_is_hidden(found); !whole) return whole.error();
      }
      if (!found.flush) continue;
      if (const Status current = check_is_current(end_ms, now_ms, *found.flush); !current)
        return current.error();
      reader_.print(fmt::format("the moment is just before the flush of {} at about {}",
                                found.flush->what, format_time(found.flush->before.time_ms)));
      if (found.previous_flush) {
        reader_.print("to undo the flush before that one, add --until " +
                      format_time(found.previous_flush->before.time_ms));
      }
      return found.flush->before;
    }
    return too_early("the journal holds no such flush");
  }

 private:
  [[nodiscard]] Findings survey(size_t base, uint64_t database = 0) const {
    return JournalSurvey(until_ms_, options_.filler.selection, database).run(reader_, base);
  }

  // A base's time is only an estimate, so the marks before it are preferred.
  [[nodiscard]] bool is_base_in_time(const Findings& found) const {
    const size_t base = found.last.base;
    if (bases_[base].time_ms > until_ms_) return false;
    if (base == 0) return true;
    if (reader_.catalog.is_continued(base - 1)) return !found.has_passed;
    return survey(base - 1).last.time_ms < until_ms_;
  }

  // A source that has lost its disk comes back empty, and the backup follows it.
  void warn_of_last_gap() const {
    for (size_t base = bases_.size(); base-- > 0;) {
      if (!reader_.catalog.ends_in_gap(base)) continue;
      return reader_.print(
          "WARNING: the backup has a gap. If the source lost data then, restore with --until " +
          format_time(survey(base).last.time_ms));
    }
  }

  // The flush to undo may have run after the backup stopped.
  [[nodiscard]] Status check_is_current(int64_t end_ms, int64_t now_ms,
                                        const JournalFlush& flush) const {
    const int64_t delay_ms = std::max(kMsPerMinute, reader_.upload_delay_ms);
    if (options_.is_partial || std::min(now_ms, until_ms_) - end_ms <= delay_ms) return ok();
    return Error{Errc::not_found,
                 fmt::format("the backup is not current, so a flush after {} may be missing. "
                             "Restore its end without --before-flush, or undo the last flush that "
                             "it knows with --until {}",
                             format_time(end_ms), format_time(flush.before.time_ms))};
  }

  [[nodiscard]] Status check_no_flush_is_hidden(const Findings& found) const {
    if (found.status && !reader_.catalog.ends_in_gap(found.last.base)) return ok();
    const std::string what =
        fmt::format("{}, so a flush after {} may be missing",
                    found.status ? "the backup has a gap" : found.status.error().message,
                    format_time(found.last.time_ms));
    // The later parts of a large flush cause a gap themselves.
    if (!options_.is_partial && !(found.status && found.ends_within_flush)) {
      return Error{Errc::not_found, what +
                                        ". Restore that time with --until alone, or look for an "
                                        "earlier flush with --partial"};
    }
    reader_.print("WARNING: " + what);
    return ok();
  }

  [[nodiscard]] Result<RecoveryPoint> accept(const RecoveryPoint& point) const {
    reader_.print("the moment is " + format_time(point.time_ms));
    constexpr int64_t kUsualDistanceMs = 15 * kMsPerSecond;  // Redis sends a PING every 10 s
    if (options_.until && until_ms_ - point.time_ms > kUsualDistanceMs) {
      reader_.print(fmt::format(
          "WARNING: that is {} s earlier than --until, because of an outage or a clock jump",
          (until_ms_ - point.time_ms) / kMsPerSecond));
    }
    return point;
  }

  [[nodiscard]] Result<RecoveryPoint> incomplete(const Findings& found,
                                                 const std::string& why) const {
    if (!options_.is_partial) {
      return Error{Errc::not_found, fmt::format("{}. `restore --partial` restores the state at {}",
                                                why, format_time(found.last.time_ms))};
    }
    reader_.print("THE RESTORE MAY LACK WRITES: " + why);
    return accept(found.last);
  }

  [[nodiscard]] Error too_early(const std::string& what) const {
    int64_t first_ms = bases_.front().time_ms;
    for (const Base& daily : reader_.catalog.dailies) first_ms = std::min(first_ms, daily.time_ms);
    return {Errc::not_found,
            fmt::format("{}. The earliest restorable time is {}", what, format_time(first_ms))};
  }

  const Reader& reader_;
  const std::vector<Base>& bases_;
  const restore::Options& options_;
  int64_t until_ms_;
};

}  // namespace

Result<RecoveryPoint> last_point(const Reader& reader, size_t base) {
  const Findings found = JournalSurvey(INT64_MAX, {}, 0).run(reader, base);
  if (!found.status) return found.status.error();
  return found.last;
}

Result<RecoveryPoint> choose_point(const Reader& reader, const restore::Options& options,
                                   int64_t now_ms) {
  const PointChooser chooser(
      reader, options,
      options.until ? restore::parse_time(*options.until, now_ms).value_or(0) : INT64_MAX);
  if (reader.catalog.bases.front().is_daily) return chooser.daily();
  if (options.is_before_flush) return chooser.before_flush(now_ms);
  return options.until ? chooser.at_time() : chooser.newest();
}

}  // namespace quoris::tools::continuous
