#include "tools/restore/rewind.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/text.h"
#include "tools/restore/choice.h"
#include "tools/restore/flush_choice.h"
#include "tools/restore/lineage.h"
#include "tools/restore/moment.h"

namespace quoris::tools::restore {

namespace {

std::string describe_databases(const std::set<DbIndex>& databases) {
  if (databases.size() == 1) return fmt::format("database {}", raw(*databases.begin()));
  return counted(databases.size(), "database");
}

class Rewinder {
 public:
  Rewinder(std::span<const std::unique_ptr<Backup>> backups, const Options& options, int64_t now_ms,
           const LineSink& print)
      : backups_(backups),
        options_(options),
        now_ms_(now_ms),
        print_(print),
        partitions_(backups[0]->partitions()) {}

  Result<Rewound> run() {
    for (const auto& backup : backups_) {
      Result<std::vector<LogStart>> starts = backup->log_starts();
      if (!starts) return starts.error();
      directories_.push_back({.backup = backup.get(), .starts = std::move(starts).value()});
    }
    if (Status chosen = choose_moment(); !chosen) return chosen.error();
    for (Directory& directory : directories_) {
      Result<Timeline> timeline = rewind(directory);
      if (!timeline) return timeline.error();
      if (Status clear = check_moment(directory, *timeline); !clear) return clear.error();
      timelines_.push_back(std::move(timeline).value());
    }
    if (Status past = check_past(); !past) return past.error();
    if (Status proven = partitions_ == 0 ? check_node() : check_cluster(); !proven) {
      return proven.error();
    }
    if (!options_.is_before_flush) warn_of_split_flush();
    rewound_.late_prepares.resize(partitions_);
    for (const Timeline& timeline : timelines_) {
      for (size_t i = 0; i < partitions_; ++i) {
        std::ranges::copy(timeline.replicas[i].late_prepares,
                          std::back_inserter(rewound_.late_prepares[i]));
      }
    }
    return std::move(rewound_);
  }

 private:
  struct Directory {
    Backup* backup = nullptr;
    std::vector<LogStart> starts;  // at least one
    bool is_rewound = false;       // if not, its log serves only as evidence
    bool has_gap = false;          // after the part of the log that was read
    bool passes_moment = false;    // its log is complete up to the moment

    [[nodiscard]] int64_t earliest_ms() const { return starts.front().point.time_ms; }
  };

  // --- the moment -------------------------------------------------------------------------------

  Status choose_moment() {
    const std::optional<int64_t> until_ms =
        options_.until ? parse_time(*options_.until, now_ms_) : std::nullopt;
    if (options_.until && !until_ms) return Error{Errc::invalid_argument, "--until is before 1970"};
    if (!options_.is_before_flush) {
      rewound_.time_ms = until_ms.value_or(0);
      const Bound bound{.time_ms = rewound_.time_ms};
      bounds_ = {.others = bound, .partitions = std::vector(partitions_, bound)};
      print_("the moment is " + format_time(rewound_.time_ms));
      return ok();
    }
    Result<std::vector<FlushPart>> parts = find_flush_parts();
    if (!parts) return parts.error();
    Result<ChosenFlush> flush =
        choose_flush(std::move(parts).value(), partitions_,
                     {.until_ms = until_ms, .databases = options_.filler.selection.databases});
    if (!flush && flush.error().code == Errc::not_found) {
      return Error{Errc::not_found, fmt::format("{}. The earliest restorable time is {}",
                                                flush.error().message, earliest())};
    }
    if (!flush) return flush.error();
    print_(fmt::format("the moment is just before the flush of {} at {}{}",
                       describe_databases(flush->databases), format_time(flush->time_ms),
                       flush->missed == 0 ? ""
                                          : ", which the logs don't show in " +
                                                counted(flush->missed, "partition")));
    if (!flush->is_certain) {
      print_(
          "WARNING: this may have been a SWAPDB of empty databases, because releases before 0.4.0 "
          "don't log the difference. Check the time");
    }
    if (const std::optional<int64_t> previous_ms = flush->previous_ms) {
      print_("to undo the flush before that one, add --until " + format_time(*previous_ms));
    }
    bounds_ = std::move(flush->bounds);
    rewound_.time_ms = flush->time_ms;
    rewound_.flush_batch = flush->batch;
    return ok();
  }

  // Returns the parts in all logs, except those that a failover discarded.
  Result<std::vector<FlushPart>> find_flush_parts() const {
    const Bounds none{.partitions = std::vector<Bound>(partitions_)};
    std::vector<Timeline> timelines;
    std::optional<Error> damage;
    for (const Directory& directory : directories_) {
      const LogStart* previous = nullptr;
      bool has_failed = false;
      bool is_scanned = false;
      for (const LogStart& start : directory.starts) {
        const bool follows_gap = previous != nullptr && previous->log_end != start.log_end;
        previous = &start;
        if (follows_gap && has_failed) break;  // a later flush may be in the damaged part
        if (is_scanned && !follows_gap) continue;
        Result<Timeline> timeline = directory.backup->scan(start, none);
        is_scanned = timeline.has_value();
        has_failed = has_failed || !is_scanned;
        if (timeline) {
          timelines.push_back(std::move(timeline).value());
        } else {
          damage = timeline.error();
        }
      }
    }
    std::vector<Lineage> lineages;
    lineages.reserve(partitions_);
    for (size_t i = 0; i < partitions_; ++i) lineages.emplace_back(timelines, i);
    std::vector<FlushPart> parts;
    for (const Timeline& timeline : timelines) {
      std::ranges::copy_if(timeline.flushes, std::back_inserter(parts), [&](const FlushPart& part) {
        return partitions_ == 0 || !lineages[raw(part.partition)].has_discarded(part.position);
      });
    }
    if (parts.empty() && damage) return *damage;
    return parts;
  }

  // All directories reach back to this time.
  [[nodiscard]] std::string earliest() const {
    return format_time(
        std::ranges::max_element(directories_, {}, &Directory::earliest_ms)->earliest_ms());
  }

  // --- one directory ----------------------------------------------------------------------------

  Result<Timeline> rewind(Directory& directory) {
    std::optional<Error> failure;
    for (const LogStart& start : directory.starts) {
      if (start.point.time_ms > bounds_.others.time_ms) continue;
      if (start.version >= bounds_.others.version) continue;
      Result<Timeline> timeline = scan(directory, start);
      if (timeline && timeline->stops_in_snapshot) continue;
      const Status done =
          timeline ? directory.backup->rewind(start, timeline->stops) : Status(timeline.error());
      directory.is_rewound = done.has_value();
      if (done) return timeline;
      failure = done.error();
    }
    if (failure) return *failure;
    if (partitions_ > 0) directory.backup->leave_out();
    return scan(directory, directory.starts.front());
  }

  Result<Timeline> scan(Directory& directory, const LogStart& start) const {
    Result<Timeline> timeline = directory.backup->scan(start, bounds_);
    if (!timeline) return timeline;
    directory.has_gap = start.log_end.has_value();
    directory.passes_moment =
        timeline->stops.others != Stops::kNever ||
        (!directory.has_gap && directory.backup->copied_ms() > rewound_.time_ms);
    return timeline;
  }

  [[nodiscard]] Status check_moment(const Directory& directory, const Timeline& timeline) const {
    const std::string& name = directory.backup->directory();
    if (timeline.is_clock_set_back) {
      return Error{Errc::invalid_argument,
                   fmt::format("{}: the clock was set back across that time, so the log has more "
                               "than one such moment. Choose another time, or use --before-flush",
                               name)};
    }
    if (!timeline.merges_later) return ok();
    return Error{Errc::unsupported,
                 name + ": at that moment the node had not yet moved its keys into the cluster"};
  }

  // --- the proof --------------------------------------------------------------------------------

  // The logs decide first, because the server's clock may be ahead of this machine's.
  [[nodiscard]] Status check_past() const {
    if (rewound_.time_ms <= now_ms_ || std::ranges::any_of(directories_, &Directory::passes_moment))
      return ok();
    return Error{Errc::invalid_argument,
                 fmt::format("{} is in the future: it is now {}. Check the time zone, or leave out "
                             "--until to restore the newest state",
                             format_time(rewound_.time_ms), format_time(now_ms_))};
  }

  [[nodiscard]] Error too_early() const {
    return {Errc::not_found,
            "the files of that moment are not kept. The earliest restorable time is " + earliest()};
  }

  [[nodiscard]] Status check_node() const {
    const Directory& directory = directories_.front();
    if (!directory.is_rewound || (directory.has_gap && !directory.passes_moment)) {
      return too_early();
    }
    if (directory.passes_moment) return ok();
    const int64_t known_ms = std::max(
        {timelines_.front().last_ms, directory.backup->copied_ms(), directory.earliest_ms()});
    return Error{Errc::not_found,
                 fmt::format("{} is complete only up to {}. Take a new copy, or leave out --until "
                             "to restore all that it has",
                             directory.backup->directory(), format_time(known_ms))};
  }

  // An acknowledged write is on a majority of its replicas, so any half of them has it.
  [[nodiscard]] bool has_witnesses(size_t partition, const Backup& with_newest_map) const {
    const auto& replicas = with_newest_map.history().map[partition].replicas;
    std::set<NodeNumber> witnesses;
    for (size_t i = 0; i < directories_.size(); ++i) {
      const Directory& directory = directories_[i];
      const NodeNumber member = directory.backup->history().member;
      // The map is newer than a log that ends at a gap.
      const bool is_replica = directory.has_gap || std::ranges::count(replicas, member) > 0;
      if (is_replica && directory.passes_moment && timelines_[i].replicas[partition].is_held) {
        witnesses.insert(member);
      }
    }
    return 2 * witnesses.size() >= replicas.size();
  }

  [[nodiscard]] Status check_cluster() const {
    std::vector<std::vector<data::ReplicaState>> states;
    for (const auto& backup : backups_) states.push_back(backup->replicas());
    const Choice choice = choose_replicas(states);
    const Backup& with_newest_map = **std::ranges::max_element(backups_, {}, &Backup::map_version);
    size_t incomplete = 0;
    size_t unwitnessed = 0;
    for (size_t i = 0; i < partitions_; ++i) {
      const std::optional<size_t> source = choice.sources[i];
      if (!source || states[*source][i].completeness == data::Completeness::partial ||
          !Lineage(timelines_, i).is_up_to_date(states[*source][i])) {
        ++incomplete;
      } else if (!has_witnesses(i, with_newest_map)) {
        ++unwitnessed;
      }
    }
    if (std::ranges::none_of(directories_, &Directory::is_rewound)) return too_early();
    warn_of_late_directories();
    if (incomplete + unwitnessed == 0) return ok();
    const std::string what =
        incomplete > 0
            ? fmt::format(
                  "no directory holds the state of {} at that moment. Add the directories of "
                  "more nodes, including nodes that have left. The earliest restorable time "
                  "of all these directories is {}",
                  counted(incomplete, "partition"), earliest())
            : fmt::format(
                  "fewer than half of the replicas of {} are known to reach that moment. Add "
                  "the directories of more nodes, copied after that moment",
                  counted(unwitnessed, "partition"));
    if (!options_.is_partial) {
      return Error{Errc::not_found, what + ". --partial restores what there is"};
    }
    print_("THE RESTORE MAY LACK WRITES: " + what);
    return ok();
  }

  // The time at which a flush was logged is likely to lie between its parts.
  void warn_of_split_flush() const {
    constexpr int64_t kNearMs = 1000;
    bool has_earlier = false;
    bool has_later = false;
    for (const Timeline& timeline : timelines_) {
      for (const FlushPart& part : timeline.flushes) {
        if (part.is_whole || std::abs(part.time_ms - rewound_.time_ms) > kNearMs) continue;
        (part.time_ms <= rewound_.time_ms ? has_earlier : has_later) = true;
      }
    }
    if (partitions_ == 0 || !has_earlier || !has_later) return;
    print_(
        "WARNING: partitions were flushed just before and just after that moment, so the restore "
        "may hold only part of the data. To undo a flush, use --before-flush");
  }

  // A node that began without data after the moment had no hints at the moment.
  void warn_of_late_directories() const {
    for (const Directory& directory : directories_) {
      const bool is_new = directory.starts.front().point.snapshot.name.empty();
      if (directory.is_rewound ? !directory.has_gap || directory.passes_moment : is_new) continue;
      print_(
          fmt::format("WARNING: {} no longer has the files of that moment, so any hints that the "
                      "node had not delivered by then are missing",
                      directory.backup->directory()));
    }
  }

  std::span<const std::unique_ptr<Backup>> backups_;
  const Options& options_;
  int64_t now_ms_;
  const LineSink& print_;
  uint16_t partitions_;
  std::vector<Directory> directories_;
  std::vector<Timeline> timelines_;  // one for each directory
  Bounds bounds_;
  Rewound rewound_;
};

}  // namespace

Result<Rewound> rewind(std::span<const std::unique_ptr<Backup>> backups, const Options& options,
                       int64_t now_ms, const LineSink& print) {
  return Rewinder(backups, options, now_ms, print).run();
}

}  // namespace quoris::tools::restore
