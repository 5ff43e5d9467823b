// Timeline: where one directory's log passes a moment, and what the log shows after that moment.
//
// A restore to a moment works like a backup taken at that moment: each partition is read up to its
// first change beyond the moment, its *stop*. Only a prefix of a partition's stream is a state that
// ever existed, so nothing after the stop is used, whatever its version. The rest of the log proves
// that the prefix lacks nothing (lineage.h).
//
// Until a log splits, partition 0 stands for all partitions, which then inherit its timeline.
// Pure.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "cluster/data/replica/replica_state_scanner.h"
#include "persistence/time_marks.h"
#include "tools/restore/transaction_history.h"

namespace quoris::tools::restore {

// Changes after `time_ms` are late, and so are changes from `version` on.
struct Bound {
  int64_t time_ms = std::numeric_limits<int64_t>::max();
  store::Version version{std::numeric_limits<uint64_t>::max()};
};

struct Bounds {
  Bound others = {};  // for hints, and for all data of a standalone node; no partition's is earlier
  std::vector<Bound> partitions = {};
};

// Numbers of batches, counted from where the log is read.
struct Stops {
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  uint64_t others = kNever;
  std::vector<uint64_t> partitions = {};  // as many as the capacity

  [[nodiscard]] bool excludes(const store::Mutation& mutation, uint64_t batch) const;
};

// One partition's part of a flush, or a whole flush of a standalone node.
struct FlushPart {
  // A cluster logs SWAPDB as flushes too, and releases before 0.4.0 don't say which is which.
  enum class Kind : uint8_t {
    flush,
    swap,
    likely_flush,  // or a swap of empty databases
    ambiguous,     // a swap, or a transaction that flushes and writes
  };

  PartitionIndex partition{0};
  data::Position position = {};                // of the change
  store::Version id = store::kNoVersion;       // the same in all parts of one transaction
  store::Version version = store::kNoVersion;  // the newest in the change
  int64_t time_ms = 0;
  BatchId batch{0};  // of the transaction, if it was one
  std::set<DbIndex> databases = {};
  Kind kind = Kind::flush;
  bool is_whole = false;  // it precedes the split, so there is no other part
};

struct Timeline {
  // The numbers of consecutive changes.
  struct Run {
    uint64_t first = 0;
    uint64_t last = 0;
  };

  struct Replica {
    std::map<Epoch, data::ReplicaState> states;  // the last one of each epoch, unless partial
    std::map<Epoch, Run> late_changes;           // from each epoch's first late change on
    std::vector<BatchId> late_prepares;          // after the stop
    bool is_held = false;                        // at the end of the log
  };

  Stops stops;
  bool stops_in_snapshot = false;  // so the snapshot may hold later data
  int64_t last_ms = 0;             // of the last batch
  // After the stop, the clock showed a time before the moment again.
  bool is_clock_set_back = false;
  bool merges_later = false;  // the node had standalone keys to hand over at the moment
  std::vector<Replica> replicas;
  std::vector<FlushPart> flushes;
};

class TimelineScanner {
 public:
  // `bounds` has one bound for each partition of the capacity, and none for a standalone node.
  explicit TimelineScanner(Bounds bounds, bool is_growable = false);

  void on_batch(std::span<const store::Mutation> batch, bool is_in_snapshot);
  [[nodiscard]] Timeline finish();

 private:
  // What a batch does to one partition.
  struct Touch {
    std::optional<store::Version> data;  // the newest version, if there are keys or records
    bool has_state = false;
    data::Position before;
    bool was_partial = false;
  };

  [[nodiscard]] bool is_late(const Bound& bound, store::Version version) const;
  void note_directory(std::span<const store::Mutation> batch, bool is_in_snapshot);
  [[nodiscard]] std::map<size_t, Touch> find_touches(std::span<const store::Mutation> batch);
  void note_partition(size_t partition, const Touch& touch, std::span<const store::Mutation> batch);
  void note_flush(FlushPart part, std::span<const store::Mutation> batch);
  void note_member(std::span<const store::Mutation> batch);
  void fork();
  void keep_state(size_t partition);

  Bounds bounds_;
  store::PartitionLayout layout_;
  persistence::LogClock clock_;
  data::ReplicaStateScanner states_;
  bool is_unsplit_;
  uint64_t batch_ = 0;
  Timeline timeline_;
};

}  // namespace quoris::tools::restore
