// Time marks: when each batch of the log was written.
//
// A version normally carries the time of its write. But versions never go back, so they run ahead
// of the clock after a crash (up to CeilingKeeper::kMarginMs) and after the clock was set back.
// During such a period each turn of the log begins with a mark that has the clock's time.
//
// A mark is a batch with one `remove` of version 0, so every release replays it without effect. Its
// key is "clock <ms> <lead>", where `lead` is how far versions were ahead. A mark applies until the
// next mark, or until a batch with a version beyond its lead. So "clock 0 0" ends the period.
//
// A member's commit record has the same form. Its key is "commit " and the encoded positions
// (cluster/data/replica/commit_guard.h).
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/mutation.h"

namespace quoris::persistence {

// Members of a cluster see each other's versions, and their clocks differ slightly. A smaller value
// makes times more exact, but makes healthy nodes log marks.
inline constexpr int64_t kClusterLeadMs = 25;

inline constexpr std::string_view kCommitRecordPrefix = "commit ";

[[nodiscard]] bool is_commit_record(const store::Mutation& mutation);

// Returns true for a time mark or a commit record, neither of which changes data.
[[nodiscard]] bool is_log_mark(const store::Mutation& mutation);

[[nodiscard]] store::Version newest_version(std::span<const store::Mutation> batch);

class TimeMarker {
 public:
  // Returns false if next() would return nothing for this time or any later one.
  [[nodiscard]] bool may_mark(int64_t clock_ms, store::Version last) const {
    return marked_ms_.has_value() || store::version_ms(last) > clock_ms + tolerance_ms_;
  }

  // Returns the mark to log before the next batch, if one is needed. It is valid until the next
  // call. `last` is the version clock.
  [[nodiscard]] std::optional<store::Mutation> next(int64_t clock_ms, store::Version last);

  // A reader may start at any turn, so each turn repeats the mark.
  void end_turn() { is_marked_in_turn_ = false; }

  // Marks go to `db`, in which a batch must not count as a change of a partition.
  void use_in_cluster(DbIndex db) {
    db_ = db;
    tolerance_ms_ = kClusterLeadMs;
  }

 private:
  DbIndex db_{0};
  int64_t tolerance_ms_ = 0;
  std::optional<int64_t> marked_ms_;  // of the mark that applies
  int64_t marked_until_ms_ = 0;
  bool is_marked_in_turn_ = false;
  std::string key_;
};

// Follows the marks while a log is read.
class LogClock {
 public:
  // Must get every batch, in order. Returns false for a mark.
  [[nodiscard]] bool on_batch(std::span<const store::Mutation> batch);

  // Returns a time by which a mutation of the current batch had been made.
  [[nodiscard]] int64_t time_of(store::Version version) const;

  // The clock's time at the current batch, if a mark applies.
  [[nodiscard]] std::optional<int64_t> marked_ms() const { return marked_ms_; }

 private:
  std::optional<int64_t> marked_ms_;
  int64_t until_ms_ = 0;
};

}  // namespace quoris::persistence
