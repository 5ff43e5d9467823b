// AppendLog: the log while a node runs. What is written and fsynced when, and what becomes of it
// when the disk is slow, full or broken.
//
// A turn's batches go into a buffer (LogBuffer) and are written when the turn ends: at once if
// nothing is in flight and the disk was quick lately, else by a job. Under `always` each job writes
// and then syncs. Up to kSyncsMax jobs are in flight (SyncPacer); their writes run in order, so
// that a kill leaves no hole, and only their fsyncs overlap. They take effect in order too, because
// each syncs only the files of its own bytes. Once a run has written enough, its segments are
// prewritten (SpareSegment), each larger than the last. On a fast disk, a direct write into that
// space then replaces the job (DirectWrites). It overlaps no other write or fsync.
// Under `every_second` a sync begins a second after the one before (sooner if much waits for it)
// beside the writes; if it takes more than a second itself, acknowledged() stands still until it is
// done, so that never more than two seconds' writes hang on it.
//
// What is written stays in memory until it is synced, for it may have to be written again. So
// `never` syncs as well, where that costs little: when kept_bytes wait for it, and when the system
// has written by itself what is there. Memory is given back then.
//
// After a failed write or sync nothing since the last good sync counts as durable. All of it is
// still in the buffer and is written again to a new segment, and synced, by timers until that
// succeeds; meanwhile accepts() is false. The file that failed is never written again.
//
// A frame tells how far the log was fsynced before it. Once nothing has come for a while, one
// without batches (a mark) tells it of the last ones, so that rot in them isn't taken for a torn
// tail.
//
// Invariants: synced() <= written() <= appended(); none of them, nor acknowledged(), goes back.
// All results come on the reactor thread. Limits: is_behind(), and Options::buffer_bytes_max for
// what can't wait.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/env.h"
#include "base/weak_self.h"
#include "persistence/direct_writes.h"
#include "persistence/end_mark.h"
#include "persistence/log_tasks.h"
#include "persistence/spare_segment.h"
#include "persistence/sync_pacer.h"

namespace quoris::persistence {

// Settings' appendfsync.
enum class SyncPolicy : uint8_t { always, every_second, never };

// The log's owner. Calls come from jobs and timers, not from inside a call to the log; but any of
// these that writes may find that the disk fails, and say so at once.
class LogOwner {
 public:
  virtual ~LogOwner() = default;
  // acknowledged() or synced() has grown.
  virtual void on_log_advanced() = 0;
  // The disk fails: from now on accepts() is false.
  virtual void on_log_failed(const Error& error) = 0;
  virtual void on_log_recovered() = 0;
};

// Figures for INFO and log lines.
struct LogFigures {
  uint64_t size = 0;  // of what is kept on disk, and what is to be written
  uint64_t unwritten = 0;
  uint64_t unsynced = 0;
  uint64_t segments = 0;
  uint64_t syncs = 0;
  uint64_t delayed_syncs = 0;  // that took more than a second
  uint64_t last_sync_us = 0;   // how long it took, as the reactor saw it
  uint64_t total_sync_us = 0;
  uint64_t direct_writes = 0;  // among the syncs
  uint64_t prewritten = 0;
  uint64_t failures = 0;
  bool sync_in_flight = false;
  bool failed = false;      // now
  uint32_t sync_depth = 0;  // how many may be in flight
  std::string last_error;   // empty: never
};

class AppendLog {
 public:
  struct Options {
    std::string directory;
    SyncPolicy policy = SyncPolicy::every_second;
    // When a segment is full. Smaller: more space comes back after a snapshot. Larger: fewer files.
    uint64_t segment_bytes = uint64_t{16} << 20;
    // What may wait for the disk before room() is 0.
    uint64_t buffer_bytes_max = uint64_t{256} << 20;
    // A sync begins early if so much waits for it: costs fsyncs under load, saves memory.
    uint64_t sync_bytes = uint64_t{32} << 20;
    // The same limit under `never`, where nothing else begins a sync for a long time.
    uint64_t kept_bytes = uint64_t{8} << 20;
    // A run that has logged less prewrites nothing. Smaller: nearly idle nodes write more zeros.
    uint64_t prewrite_after_bytes = uint64_t{32} << 10;
    // Follows written(). It may be null, and must outlive the log.
    EndMark* end_mark = nullptr;
  };

  // What settle_log() (persistence/log_files.h) left: where the log ends and its files, in order.
  // Another file says that all of it is durable: the log tells only of what is appended to it.
  struct Start {
    LogPosition end{0};
    std::vector<SegmentHead> segments;
    bool needs_new_segment = false;  // the last one may have been deleted
  };

  // Blocks. REQUIRES: all of the log is durable.
  [[nodiscard]] static Result<std::unique_ptr<AppendLog>> open(const Env& env, LogOwner& owner,
                                                               const Options& options,
                                                               const Start& start);
  ~AppendLog();
  AppendLog(const AppendLog&) = delete;
  AppendLog& operator=(const AppendLog&) = delete;

  // Returns what LogBuffer::append() returns.
  std::string_view append(std::span<const store::Mutation> batch) {
    ++batches_;
    return buffer_.append(batch);
  }

  void append_shared(const SharedBytes& payload) {
    buffer_.append_shared(payload);
    ++batches_;
  }

  // Gives what was appended its place in the log, and writes it or sees to it that it is written.
  void finish_turn();

  // End of what was appended in turns that are over.
  [[nodiscard]] LogPosition appended() const { return buffer_.sealed(); }

  // A killed process loses nothing before this.
  [[nodiscard]] LogPosition written() const { return written_; }

  // A power cut loses nothing before this.
  [[nodiscard]] LogPosition synced() const { return synced_; }

  // Replies to what stands before this may leave under the policy.
  [[nodiscard]] LogPosition acknowledged() const;

  // False while the disk fails or too much waits for it.
  [[nodiscard]] bool accepts() const { return !failed_ && room() > 0; }

  // Bytes that may still wait for the disk, be it well or not. One large batch is not counted,
  // because it may exceed the limit on a healthy disk.
  [[nodiscard]] uint64_t room() const {
    const uint64_t limit = options_.buffer_bytes_max + buffer_.largest_batch();
    return limit - std::min(limit, buffer_.retained());
  }

  // Heap that is taken by what waits for the disk.
  [[nodiscard]] uint64_t memory() const { return buffer_.memory(); }

  // The last write or sync failed, and none since has made good for it.
  [[nodiscard]] bool has_failed() const { return failed_; }

  // Syncs all that is appended, as soon as can be, whatever the policy; on_log_advanced() tells.
  void request_sync();

  // Under `always`: while this is set, turns that end from now on begin no fsync. request_sync()
  // overrides it.
  void hold_syncs(bool holds);

  // Nothing is in flight or due: all is synced, the disk is well.
  [[nodiscard]] bool is_idle() const;

  // The disk fails, and until the next attempt no job uses a file.
  [[nodiscard]] bool is_stuck() const { return failed_ && !has_jobs() && !spare_.is_busy(); }

  // Starts an fsync once `sync_bytes` are unsynced, and keeps acknowledged() within `unsynced_max`
  // of synced(), which slows writers down to the speed of the disk. acknowledged() may have grown
  // afterwards.
  void set_memory_budget(uint64_t sync_bytes, uint64_t unsynced_max);

  [[nodiscard]] bool is_over_budget() const { return buffer_.retained() > unsynced_max_; }

  // Returns true if writers should wait for an fsync: the unsynced bytes exceed the memory budget,
  // or what the disk syncs in about a second. Like room(), the latter leaves out one large batch.
  [[nodiscard]] bool is_behind() const {
    return is_over_budget() || buffer_.retained() > window_bytes_ + buffer_.largest_batch();
  }

  // Returns 0 unless is_behind(). Otherwise returns for how long that has held or how long an fsync
  // takes, whichever is longer, less large_batch_us().
  [[nodiscard]] uint64_t lag_us() const;

  // Returns how long a working disk may take for the largest unsynced batch.
  [[nodiscard]] uint64_t large_batch_us() const {
    constexpr uint64_t kBytesPerUsMin = 10;
    return buffer_.largest_batch() / kBytesPerUsMin;
  }

  // Called once a second.
  void tick() { ticks_behind_ = is_behind() ? ticks_behind_ + 1 : 0; }

  // Returns for how many ticks is_behind() has held without a successful fsync.
  [[nodiscard]] uint64_t ticks_behind() const { return ticks_behind_; }

  // acknowledged() may have grown afterwards.
  void set_policy(SyncPolicy policy);

  // Hands over the segments that end before `position`. The caller removes their files.
  [[nodiscard]] std::vector<LogRange> release_before(LogPosition position);

  // Frees the prewritten space, and returns what open() goes on with later. REQUIRES: is_idle().
  [[nodiscard]] Start stop();

  // Returns the segments that must have files now, and how far they are written. While the log is
  // being rewritten, it returns none.
  [[nodiscard]] Start written_segments() const;

  // Continues in a new segment, which begins at or before appended(). Writes are still accepted.
  void renew();

  // Returns true until that segment is durable; on_log_advanced() tells.
  [[nodiscard]] bool is_renewing() const { return is_renewing_; }

  // Beginning of what is kept.
  [[nodiscard]] LogPosition first() const { return segments_.front()->head.begin; }

  // Beginning of the segment that is being written, which no snapshot can release.
  [[nodiscard]] LogPosition last_segment() const { return segments_.back()->head.begin; }

  // Changes Options::segment_bytes, also for the segment that is being written.
  void set_segment_bytes(uint64_t bytes);

  // With false, frees the prewritten space and prewrites no more. That may block.
  void allow_prewriting(bool is_allowed);

  // Returns the disk space that holds zeros for future frames.
  [[nodiscard]] uint64_t prewritten() const { return room_in_segment() + spare_.bytes(); }

  [[nodiscard]] LogFigures figures() const;

 private:
  // An fsync in flight, with the write that precedes it under `always`.
  struct Sync {
    WriteTask write;
    SyncTask task;
    LogPosition to{0};
    uint64_t began_ns = 0;
    TimerId late_timer{0};
    bool began_alone = false;
    bool is_direct = false;
    bool is_done = false;
    bool is_void = false;  // it has failed, or an earlier one has
  };

  using SyncPtr = std::shared_ptr<Sync>;  // shared with its job, which may outlive the log

  AppendLog(const Env& env, LogOwner& owner, Options options, const Start& start);

  [[nodiscard]] Status open_files(const Start& start);
  [[nodiscard]] Status begin_segment();
  [[nodiscard]] SegmentPtr make_segment(LogPosition begin);

  void pump();
  void write_inline();
  void note_written(LogPosition to);
  void submit_write();
  [[nodiscard]] WriteTask next_write();

  [[nodiscard]] bool has_jobs() const { return write_in_flight_ || !syncs_.empty(); }

  // The position that is durable once the fsyncs in flight have succeeded.
  [[nodiscard]] LogPosition syncing() const { return syncs_.empty() ? synced_ : syncs_.back()->to; }

  [[nodiscard]] bool prefers_direct(uint64_t bytes) const;
  [[nodiscard]] size_t sync_depth() const;
  void write_and_sync();
  [[nodiscard]] bool sync_is_due() const;
  [[nodiscard]] SyncTask next_sync(LogPosition to);
  void start_sync(LogPosition to, WriteTask write);
  [[nodiscard]] bool start_direct(const SyncPtr& sync);
  void on_direct_done(const SyncPtr& sync, const Status& status);
  void start_job(const SyncPtr& sync);
  [[nodiscard]] SyncPtr begin_sync(LogPosition to);
  void end_sync(Sync& sync);
  void on_sync_late();
  void on_sync_done(Sync& sync, const Status& status);
  void note_synced(const SyncTask& task, LogPosition to);
  void resize_window(uint64_t synced_bytes);
  void arm_sync_timer();

  [[nodiscard]] bool wants_mark() const;
  void arm_mark();

  [[nodiscard]] uint64_t room_in_segment() const;
  [[nodiscard]] bool is_segment_full() const;
  [[nodiscard]] uint64_t bytes_to_prewrite() const;
  void prepare_segment();
  void free_prewritten();

  void fail(const Error& error);
  void arm_retry();
  void rewrite();
  void on_rewritten(const SegmentPtr& segment, LogPosition to);

  // `done` is not called once this is gone.
  void submit(Disk::LogJob job, std::function<void(AppendLog&, const Status&)> done);

  [[nodiscard]] Segment& current() { return *segments_.back(); }

  Clock& clock_;
  Timers& timers_;
  Disk& disk_;
  Rng& rng_;
  LogOwner& owner_;
  Options options_;
  LogBuffer buffer_;
  LogPosition opened_at_;
  LogPosition submitted_;  // the end of what is written, or is in a job
  LogPosition written_;
  LogPosition synced_;
  LogPosition sync_wanted_{0};       // request_sync()
  LogPosition held_at_{0};           // acknowledged() doesn't pass it while sync_is_late_
  LogPosition acknowledged_min_{0};  // a smaller budget takes no acknowledgement back
  uint64_t unsynced_max_ = UINT64_MAX;
  std::deque<SegmentPtr> segments_;
  uint64_t last_sequence_ = 0;

  std::deque<SyncPtr> syncs_;  // in flight, or done before an earlier one
  size_t next_descriptor_ = 0;
  SyncPacer pacer_;
  std::shared_ptr<bool> write_has_failed_;  // for WriteTask::has_failed

  bool write_in_flight_ = false;  // other than those of syncs_
  bool is_renewing_ = false;
  bool sync_is_late_ = false;
  bool failed_ = false;
  uint64_t slow_until_ns_ = 0;
  uint64_t next_sync_ns_ = 0;  // under every_second not before this

  uint64_t batches_ = 0;  // appended

  SpareSegment spare_;
  LogPosition prepare_at_{0};    // not before this
  uint64_t bytes_per_sync_ = 0;  // a moving average
  bool prewriting_helps_;        // on this file system
  bool may_prewrite_ = true;

  TimerId sync_timer_{0};
  TimerId pace_timer_{0};
  TimerId retry_timer_{0};
  TimerId mark_timer_{0};
  uint64_t retry_us_ = 0;
  LogFigures figures_;
  LogBuffer::Pieces inline_pieces_;
  WeakSelf<AppendLog> self_{*this};

  uint64_t window_bytes_;  // about a second of the disk's measured throughput
  std::optional<uint64_t> behind_since_ns_;
  uint64_t ticks_behind_ = 0;

  DirectWrites direct_;
  std::optional<LogPosition> syncs_held_from_;
};

}  // namespace quoris::persistence
