#include "tools/copy/copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "tools/common/fsync_wait.h"
#include "tools/copy/check.h"
#include "tools/copy/functions.h"
#include "tools/copy/index_copier.h"
#include "tools/copy/key_copier.h"
#include "tools/copy/preconditions.h"

namespace quoris::tools::copying {

namespace {

class CopyRun {
 public:
  CopyRun(const Environment& environment, const Options& options)
      : env_(environment),
        options_(options),
        progress_(env_.source.clock),
        source_(Side::Role::source, env_.source, options.source.client, options.selection,
                [this] { report(); }),
        target_(Side::Role::target, env_.target, options.target.client, options.selection,
                [this] { report(); }) {
    if (!options.selection.databases.empty()) unswept_ = databases_ = options.selection.databases;
  }

  Result<bool> run() {
    Status done = source_.open();
    if (done) done = target_.open();
    if (!done) return done.error();
    Result<bool> fits = check_compatibility(source_, target_, env_.print);
    if (!fits) return fits;
    done = check_preconditions(source_, target_, options_.overwrites);
    if (done) done = fsync_.check_permission();
    if (done) done = listen(source_, options_.follows);
    if (!done) return done.error();
    if (options_.only_checks) {
      env_.print(*fits ? "checked: no warnings" : "checked: see the warnings");
      return fits;
    }
    first_census_ = source_.census();
    done = first_pass();
    if (done && options_.follows) done = follow();
    Result<bool> is_equal = done ? finish() : Result<bool>(done.error());
    // If the source has lost its keys, --overwrite would delete their only copy.
    if (is_equal || is_equal.error().code == Errc::not_found) return is_equal;
    return Error{is_equal.error().code, is_equal.error().message +
                                            "\nThe target may be incomplete. A run with "
                                            "--overwrite makes it equal to the source"};
  }

 private:
  enum class Phase : uint8_t { checking, copying, comparing, following, finishing };

  using Batch = std::span<const std::string>;

  static constexpr uint64_t kPollUs = 1'000'000;
  static constexpr uint64_t kQuietUs = 1'000'000;
  // A key that changes several times within this interval is copied once.
  static constexpr uint64_t kDrainUs = 100'000;
  static constexpr size_t kDifferencesShown = 10;

  [[nodiscard]] uint64_t now_us() const { return env_.source.monotonic_us(); }

  // Events need a probe, which is a write, so they are tried only with --follow.
  Status listen(Side& side, bool is_required) {
    std::string reasons;
    for (const FeedKind kind : {FeedKind::tracking, FeedKind::events}) {
      if (kind == FeedKind::events && !options_.follows) break;
      Status done = side.listen(kind);
      if (done || done.error().code != Errc::unsupported) return done;
      reasons += "\n" + done.error().message;
    }
    if (options_.only_checks && !is_required) {
      env_.print(
          "the source has no CLIENT TRACKING, so --follow needs keyspace events; test them with "
          "--check --follow");
    }
    if (!is_required) return ok();
    return Error{Errc::unsupported, "--follow needs CLIENT TRACKING or keyspace events" + reasons};
  }

  // --- phases -----------------------------------------------------------------------------------

  Status first_pass() {
    const uint64_t began_us = now_us();
    phase_ = Phase::copying;
    Status done = poll();
    if (done) done = copy_definitions();
    if (done && !indexes_.left_out().empty()) {
      for (const std::string& line : indexes_.left_out()) env_.print("WARNING: " + line);
      env_.print("WARNING: without these indexes the exit status will be 1; see --no-indexes");
    }
    // Otherwise the sweep copies only what differs.
    if (done && target_.selected_keys() == 0) {
      for (const DbIndex db : std::set(databases_)) {
        if (done) done = copy_database(db);
      }
      if (done) print_duration("copied", began_us);
    }
    return done ? listen(target_, false) : done;
  }

  // Each batch ends with a wait for the target's fsync, so it takes several pages of the scan.
  Status copy_database(DbIndex db) {
    constexpr size_t kBatchKeysMin = 2'500;
    Names batch;
    const auto copy_batch = [&] {
      scanned_ += batch.size();
      return copier_.copy(db, std::exchange(batch, {}));
    };
    const Status done = scan(source_, {db}, [&](DbIndex /*db*/, Names& names) {
      for (std::string& name : names) batch.push_back(std::move(name));
      return batch.size() < kBatchKeysMin ? ok() : copy_batch();
    });
    return done ? copy_batch() : done;
  }

  Status follow() {
    constexpr uint64_t kStreamIntervalUs = 5'000'000;
    Status done = ok();
    for (uint64_t streams_due_us = 0; done && !env_.is_stopping();) {
      if (!unswept_.empty()) {
        done = sweep();
      } else if (now_us() >= streams_due_us) {
        done = repair_streams();
        streams_due_us = now_us() + std::max(kStreamIntervalUs, kRestFactor * streams_us_);
      } else {
        if (std::exchange(phase_, Phase::following) != Phase::following) print_progress();
        env_.source.pause(kDrainUs / 2);
        done = keep_up();
      }
    }
    return done;
  }

  Result<bool> finish() {
    constexpr uint64_t kPatienceUs = 10'000'000;
    constexpr int kRoundsMin = 4;  // one disturbance can spoil three
    Status done = poll();
    if (done && !unswept_.empty() && !is_blind()) done = sweep();
    phase_ = Phase::finishing;
    copier_.finish();
    if (done) done = drain();
    if (done && may_be_padded_ && !is_blind()) done = repair_padding();
    if (done) done = repair_streams();
    if (done) done = copy_definitions();
    const uint64_t deadline_us = now_us() + kPatienceUs;
    for (int round = 1; done; ++round) {
      differences_.clear();
      done = settle();
      if (done) done = final_round();
      const bool is_late = round >= kRoundsMin && now_us() >= deadline_us;
      if (done && (differences_.empty() || is_late)) return conclude();
    }
    return done.error();
  }

  // A final round without a difference writes nothing, so what it has verified is on disk.
  Status settle() {
    const uint64_t quiet_until_us = now_us() + kQuietUs;
    Status done = fsync_.run();
    if (const uint64_t at_us = now_us(); done && at_us < quiet_until_us)
      env_.source.pause(quiet_until_us - at_us);
    return done;
  }

  // If this notes no difference, both sides were equal at its second poll.
  Status final_round() {
    Status done = source_.confirm_events();
    if (done) done = target_.confirm_events();
    if (done) done = poll();
    const bool was_blind = is_blind();
    if (was_blind) unswept_ = databases_;
    if (done && !unswept_.empty()) done = sweep();
    const bool was_padded = may_be_padded_;
    if (done && was_padded) done = repair_padding();
    if (done) done = repair_streams();
    if (done) done = copy_definitions();
    if (done) done = poll();
    if (done) done = repair_everywhere(source_.marks().take());
    if (done) done = repair_everywhere(target_.marks().take());
    if (done) done = poll();
    if (!unswept_.empty()) note_difference("not verified: " + last_gap_);
    if (was_padded || may_be_padded_)
      note_difference("not verified: the source keeps running BITFIELD");
    if (is_blind() && !was_blind) note_difference("not verified: changes may have been missed");
    return done;
  }

  bool conclude() {
    if (source_.census().has_evicted_since(first_census_)) {
      env_.print("WARNING: the source has evicted keys during the copy, so both sides lack them");
    }
    const std::vector<std::string> refused_indexes = indexes_.left_out();
    for (const std::string& line : refused_indexes) env_.print(line);
    const std::vector<std::string> unsupported = copier_.unsupported();
    for (const std::string& line : unsupported) env_.print(line);
    for (const std::string& line : differences_) env_.print(line);
    if (!differences_.empty()) {
      env_.print(
          "NOT EQUAL: differences keep appearing. Stop all writers on both sides, then run "
          "this again with --overwrite");
    } else if (!unsupported.empty()) {
      env_.print(fmt::format("NOT EQUAL: {} can't be copied", counted(unsupported.size(), "key")));
    } else if (!refused_indexes.empty()) {
      env_.print(
          "NOT EQUAL: all keys and functions are equal, but not all search indexes. To do without "
          "those, run this again with --overwrite --no-indexes");
    } else if (!options_.selection.is_all()) {
      env_.print("verified: both sides are equal in the selected keys");
    } else {
      env_.print("verified: both sides are equal, with " + counted(source_.census().keys(), "key"));
    }
    return differences_.empty() && unsupported.empty() && refused_indexes.empty();
  }

  // --- finding what may differ ------------------------------------------------------------------

  [[nodiscard]] bool is_blind() {
    return source_.is_blind() || target_.is_blind() || copier_.streams().overflows() > 0;
  }

  Status poll() {
    for (Side* side : {&source_, &target_}) {
      Status done = side->poll();
      for (const DbIndex db : side->selected_databases()) {
        if (done) done = add_database(*side, db);
      }
      if (!done) return done;
      if (const std::string gap = side->take_gap(); !gap.empty()) require_sweep(databases_, gap);
    }
    may_be_padded_ |= source_.take_padding() && options_.checks_padding;
    poll_due_us_ = now_us() + kPollUs;
    return ok();
  }

  Status add_database(Side& side, DbIndex db) {
    if (!databases_.insert(db).second) return ok();
    require_sweep({db}, fmt::format("the {} has begun to use database {}", side.name(), raw(db)));
    const Status selected = check_database(side, db);
    return selected ? check_database(target_, db) : selected;
  }

  void require_sweep(const std::set<DbIndex>& databases, const std::string& reason) {
    if (unswept_.empty()) env_.print(reason + "; comparing again");
    unswept_.insert(databases.begin(), databases.end());
    last_gap_ = reason;
  }

  Status scan(Side& side, const std::set<DbIndex>& databases,
              const std::function<Status(DbIndex, Names&)>& visit, std::string_view type = {}) {
    for (const DbIndex db : databases) {
      const auto visit_page = [&](Names& names) {
        const Status visited = visit(db, names);
        return visited ? keep_up() : visited;
      };
      if (Status done = side.scan(db, visit_page, type); !done) return done;
    }
    return ok();
  }

  Status sweep() {
    if (phase_ != Phase::finishing) phase_ = Phase::comparing;
    scanned_ = 0;
    if (Status polled = poll(); !polled) return polled;
    const std::set<DbIndex> databases = std::exchange(unswept_, {});
    if (databases == databases_) may_be_padded_ = false;
    source_.await_flush_interval();
    target_.await_flush_interval();
    const uint64_t began_us = now_us();
    Status done = scan(source_, databases, [this](DbIndex db, Names& names) {
      scanned_ += names.size();
      return repair(db, names);
    });
    if (!done) return done;
    done = scan(target_, databases, [this](DbIndex db, Names& names) {
      Status read = source_.keys().select(db);
      if (read) read = source_.keys().keep_missing(names);
      // A proxy keeps our connection open while its server restarts.
      if (read && !names.empty()) read = source_.poll();
      return read ? repair(db, names) : read;
    });
    if (!done) return done;
    if (databases == databases_) sweep_us_ = now_us() - began_us;
    print_duration("compared", began_us);
    return poll();
  }

  // --- copying it -------------------------------------------------------------------------------

  Status poll_if_due() { return now_us() >= poll_due_us_ ? poll() : ok(); }

  // In a final round, marked keys must be compared, to tell whether the source is quiet.
  Status keep_up() {
    report();
    const Status done = poll_if_due();
    return done && phase_ != Phase::finishing && now_us() >= drain_due_us_ ? drain() : done;
  }

  Status drain() {
    const uint64_t began_us = now_us();
    hot_keys_ = copier_.hot_keys();
    Status done = repair_everywhere(target_.marks().take());
    if (!done) return done;
    done = in_batches(source_.marks().take(),
                      [this](DbIndex db, Batch names) { return copier_.copy(db, names); });
    drain_us_ = now_us() - began_us;
    // A scan gets at least a fifth of the time.
    drain_due_us_ = now_us() + std::max(kDrainUs, drain_us_ / 4);
    return done;
  }

  Status in_batches(const Names& names, const std::function<Status(DbIndex, Batch)>& visit) {
    constexpr size_t kBatchKeys = 2'000;
    Status done = ok();
    for (taken_ = names.size(); taken_ > 0 && done; taken_ -= std::min(taken_, kBatchKeys)) {
      const Batch batch = Batch(names).last(taken_).first(std::min(taken_, kBatchKeys));
      for (const DbIndex db : databases_) {
        if (done) done = visit(db, batch);
      }
      if (done) done = poll_if_due();
    }
    return done;
  }

  Status repair(DbIndex db, Batch names) {
    const Result<std::vector<Difference>> found = copier_.repair(db, names);
    if (!found) return found.error();
    for (const Difference& difference : *found) note_difference(difference.line);
    return ok();
  }

  Status repair_everywhere(const Names& names) {
    return in_batches(names, [this](DbIndex db, Batch batch) { return repair(db, batch); });
  }

  // No feed tells of changes to consumer groups. Each stream is listed again when it is next read.
  Status repair_streams() {
    const uint64_t began_us = now_us();
    Status done = repair_everywhere(copier_.streams().take());
    streams_us_ = now_us() - began_us;
    return done;
  }

  // Nothing tells which keys BITFIELD has padded, but padding always changes the length.
  Status repair_padding() {
    may_be_padded_ = false;
    scanned_ = 0;
    const uint64_t began_us = now_us();
    const auto visit = [this](DbIndex db, Names& names) {
      scanned_ += names.size();
      const Status read = copier_.keep_other_lengths(db, names);
      return read ? repair(db, names) : read;
    };
    Status done = scan(source_, std::set(databases_), visit, "string");
    if (done) print_duration("compared the lengths of", began_us);
    return done;
  }

  Status copy_definitions() {
    if (options_.selection.is_all()) {
      const Result<std::vector<std::string>> found = repair_functions(source_, target_);
      if (!found) return found.error();
      for (const std::string& line : *found) note_difference(line);
    }
    if (!options_.copies_indexes) return ok();
    const Result<bool> has_differed = indexes_.repair();
    if (!has_differed) return has_differed.error();
    if (*has_differed) note_difference("search indexes: not as in the source");
    return ok();
  }

  void note_difference(const std::string& line) {
    if (differences_.size() < kDifferencesShown) differences_.insert(line);
  }

  // --- progress ---------------------------------------------------------------------------------

  static std::string seconds(uint64_t time_us) {
    return fmt::format("{:.1f} s", static_cast<double>(time_us) / 1e6);
  }

  void print_duration(std::string_view verb, uint64_t began_us) const {
    env_.print(
        fmt::format("{} {} in {}", verb, counted(scanned_, "key"), seconds(now_us() - began_us)));
  }

  void report() {
    if (progress_.is_due()) print_progress();
  }

  void print_progress() {
    for (Side* side : {&source_, &target_}) {
      const std::string& problem = side->site().problem();
      if (problem.empty()) continue;
      return env_.print(fmt::format("waiting for the {}: {}", side->name(), problem));
    }
    const std::string backlog =
        "backlog " + counted(source_.marks().names().size() + taken_, "key");
    if (phase_ == Phase::copying || phase_ == Phase::comparing) {
      env_.print(fmt::format("{}: {} of about {}, {}",
                             phase_ == Phase::copying ? "copying" : "comparing", scanned_,
                             counted(source_.selected_keys(), "key"), backlog));
    } else if (phase_ == Phase::finishing) {
      env_.print("finishing: " + backlog);
    } else if (phase_ == Phase::following && unswept_.empty()) {
      env_.print(fmt::format("ready: {}, {}", backlog, describe_pause()));
    }
  }

  // At the end, marked keys are copied and then read back.
  [[nodiscard]] std::string describe_pause() {
    constexpr size_t kHotKeysShown = 3;
    uint64_t work_us = drain_us_ + streams_us_;
    std::string hot;
    for (size_t i = 0; i < hot_keys_.size(); ++i) {
      work_us += hot_keys_[i].cost_us;
      if (i >= kHotKeysShown) continue;
      hot += fmt::format("{} {} ({})", i == 0 ? "; largest hot keys:" : ",",
                         quote_key(hot_keys_[i].name), seconds(hot_keys_[i].cost_us));
    }
    uint64_t pause_us = kQuietUs + 2 * work_us;
    std::string_view cause;
    if (is_blind()) {
      pause_us += sweep_us_;
      cause = ", with a full comparison";
    } else if (may_be_padded_) {
      pause_us += sweep_us_ / 3;  // it sends a third as many commands
      cause = ", with a check of all string lengths after BITFIELD (see --no-overflow-fail)";
    }
    return fmt::format("expected pause {}{}{}", seconds(pause_us), cause, hot);
  }

  const Environment& env_;
  const Options& options_;
  ProgressTimer progress_;
  Side source_;
  Side target_;
  IndexCopier indexes_{source_, target_, options_.overwrites};
  KeyCopier copier_{source_, target_};
  FsyncWait fsync_{target_.site()};
  Census first_census_;  // of the source
  Phase phase_ = Phase::checking;
  std::set<DbIndex> databases_{DbIndex{0}};  // all that either side has used
  std::set<DbIndex> unswept_{DbIndex{0}};
  bool may_be_padded_ = false;  // since the last full sweep or repair_padding() began
  std::string last_gap_;
  std::set<std::string> differences_;
  uint64_t poll_due_us_ = 0;
  uint64_t drain_due_us_ = 0;
  // These serve only the lines of progress. The times are those of the last run.
  uint64_t scanned_ = 0;
  size_t taken_ = 0;
  std::vector<KeyCopier::HotKey> hot_keys_;
  uint64_t drain_us_ = 0;
  uint64_t streams_us_ = 0;
  uint64_t sweep_us_ = 0;
};

}  // namespace

Result<bool> run(const Environment& environment, const Options& options) {
  return CopyRun(environment, options).run();
}

}  // namespace quoris::tools::copying
