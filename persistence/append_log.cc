#include "persistence/append_log.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "base/units.h"
#include "persistence/paths.h"

namespace quoris::persistence {

namespace {

// A write in the reactor that took so long was stalled by the disk; for a while writes go to the
// pool. Shorter: healthy disks pay for jobs now and then. Longer: clients see more of the stalls.
constexpr uint64_t kSlowWriteNs = 5'000'000;
constexpr uint64_t kSlowForNs = 1'000'000'000;
// A larger write would be slow on any disk.
constexpr uint64_t kInlineWriteBytesMax = uint64_t{4} << 20;

// A segment is prewritten for this many times the bytes that the run has logged. Larger: a node
// that falls idle has written more zeros in vain. Smaller: more small files.
constexpr uint64_t kPrewriteGrowth = 4;
// With larger fsyncs, writing each byte twice costs more than the inode's update.
constexpr uint64_t kPrewriteSyncBytesMax = uint64_t{256} << 10;
constexpr uint64_t kSyncsAveraged = 8;
constexpr uint64_t kTinyPrewriteAfterBytes = 500;

// What was fsynced is said by the next frame, or if none comes for so long by a mark. Longer: rot
// in the last writes passes for a torn tail for longer. Shorter: who writes now and then pays for
// twice as many fsyncs.
constexpr uint64_t kMarkAfterUs = 5 * kUsPerSecond;

// Under `never`: Linux writes out by itself what is older than half a minute, looking every five
// seconds. A sync behind that has little left to do. Shorter: the disk has more work. Longer: an
// idle node keeps kept_bytes of memory for longer.
constexpr uint64_t kWrittenOutAfterUs = 40 * kUsPerSecond;

// Between attempts to write again what failed. The first is quick, for what was a hiccup.
constexpr uint64_t kRetryMinUs = 100'000;
constexpr uint64_t kRetryMaxUs = 2'000'000;

// The window of a disk that has not shown its speed. Larger: one fsync of a very slow disk lasts so
// long that it counts as a stall. Smaller: a disk with a long latency loses throughput.
constexpr uint64_t kWindowBytesMin = uint64_t{4} << 20;
// The window grows to at most this multiple of an fsync's bytes, which a cache may have taken.
constexpr uint64_t kWindowGrowth = 4;

}  // namespace

// --- opening and closing ------------------------------------------------------------------------

Result<std::unique_ptr<AppendLog>> AppendLog::open(const Env& env, LogOwner& owner,
                                                   const Options& options, const Start& start) {
  std::unique_ptr<AppendLog> log(new AppendLog(env, owner, options, start));
  if (const Status opened = log->open_files(start); !opened) return opened.error();
  return log;
}

AppendLog::AppendLog(const Env& env, LogOwner& owner, Options options, const Start& start)
    : clock_(env.clock),
      timers_(env.timers),
      disk_(env.disk),
      rng_(env.rng),
      owner_(owner),
      options_(std::move(options)),
      buffer_(start.end),
      opened_at_(start.end),
      submitted_(start.end),
      written_(start.end),
      synced_(start.end),
      write_has_failed_(std::make_shared<bool>(false)),
      spare_(disk_, join(options_.directory, kNextSegmentName)),
      prewriting_helps_(disk_.overwrites_in_place(options_.directory)),
      retry_us_(kRetryMinUs),
      window_bytes_(kWindowBytesMin) {}

AppendLog::~AppendLog() {
  for (const TimerId timer : {sync_timer_, retry_timer_, pace_timer_, mark_timer_}) {
    timers_.cancel(timer);
  }
  for (const SyncPtr& sync : syncs_) timers_.cancel(sync->late_timer);
}

Status AppendLog::open_files(const Start& start) {
  for (const SegmentHead& head : start.segments) {
    auto segment = std::make_shared<Segment>();
    segment->head = head;
    segment->path = join(options_.directory, segment_name(head.begin));
    segment->name_is_durable = true;
    last_sequence_ = std::max(last_sequence_, head.sequence);
    segments_.push_back(std::move(segment));
  }
  if (segments_.empty() || start.needs_new_segment) return begin_segment();
  buffer_.set_salt(written_, current().head.salt);
  return open_segment(disk_, current().path, current().files);
}

Status AppendLog::begin_segment() {
  if (!segments_.empty() && current().head.begin == written_) segments_.pop_back();
  SegmentPtr segment = make_segment(written_);
  segment->name_is_durable = true;
  segments_.push_back(segment);
  RewriteTask task;
  task.segment = std::move(segment);
  task.directory = options_.directory;
  return task.run(disk_);
}

// The frames from `begin` on belong to the new segment.
SegmentPtr AppendLog::make_segment(LogPosition begin) {
  auto segment = std::make_shared<Segment>();
  segment->head = {.begin = begin,
                   .synced = synced_,
                   .sequence = ++last_sequence_,
                   .salt = make_salt(rng_.next())};
  segment->path = join(options_.directory, segment_name(begin));
  buffer_.set_salt(begin, segment->head.salt);
  return segment;
}

void AppendLog::submit(Disk::LogJob job, std::function<void(AppendLog&, const Status&)> done) {
  disk_.submit_log(std::move(job),
                   [self = self_.ref(), done = std::move(done)](const Status& status) {
                     if (AppendLog* const log = self.get()) done(*log, status);
                   });
}

// --- writing ------------------------------------------------------------------------------------

void AppendLog::finish_turn() {
  buffer_.finish_turn(synced_);
  if (!behind_since_ns_ && is_behind()) behind_since_ns_ = clock_.monotonic_ns();
  if (buffer_.sealed() != written_) pump();
}

// Does whatever there is to do now.
void AppendLog::pump() {
  if (failed_) return;
  if (is_renewing_) {
    if (!has_jobs()) rewrite();
    return;
  }
  if (!may_prewrite_) free_prewritten();
  if (options_.policy == SyncPolicy::always) {
    write_and_sync();
  } else if (written_ < buffer_.sealed() && written_ == submitted_) {
    const bool is_quick = slow_until_ns_ == 0 || clock_.monotonic_ns() >= slow_until_ns_;
    const bool is_small = distance(written_, buffer_.sealed()) <= kInlineWriteBytesMax;
    if (is_quick && is_small && syncs_.empty()) {
      write_inline();
    } else {
      submit_write();
    }
  }
  if (failed_) return;
  if (sync_is_due()) start_sync(written_, WriteTask());
  arm_sync_timer();
  arm_mark();
  prepare_segment();
}

void AppendLog::write_inline() {
  const LogPosition to = buffer_.sealed();
  const uint64_t began_ns = clock_.monotonic_ns();
  WriteTask task = next_write();
  const Status written = task.run(disk_);
  inline_pieces_ = std::move(task.bytes);
  inline_pieces_.chunks.clear();
  const uint64_t ended_ns = clock_.monotonic_ns();
  slow_until_ns_ = ended_ns - began_ns > kSlowWriteNs ? ended_ns + kSlowForNs : 0;
  if (written) {
    note_written(to);
  } else {
    fail(written.error());
  }
}

void AppendLog::note_written(LogPosition to) {
  written_ = to;
  if (options_.end_mark != nullptr) options_.end_mark->advance(to);
}

void AppendLog::submit_write() {
  const LogPosition to = buffer_.sealed();
  auto task = std::make_shared<WriteTask>(next_write());
  write_in_flight_ = true;
  submit({.write = [task, &disk = disk_] { return task->run(disk); }},
         [task, to](AppendLog& log, const Status& status) {
           *task = WriteTask();  // its hold on the buffer's chunks
           log.write_in_flight_ = false;
           if (!status) return log.fail(status.error());
           log.note_written(to);
           log.owner_.on_log_advanced();
           log.pump();
         });
}

// All that is sealed and in no job yet. It begins a new segment if one is ready, and either the
// last one is full, or only the new one has prewritten space.
WriteTask AppendLog::next_write() {
  WriteTask task;
  task.at = submitted_;
  const bool is_better = spare_.bytes() > 0 && room_in_segment() == 0;
  const bool has_frames = current().head.begin < submitted_ && submitted_ < buffer_.sealed();
  if (spare_.is_ready() && has_frames && (is_better || is_segment_full())) {
    if (is_better) QUORIS_REACHED("log: a prewritten segment begins");
    segments_.push_back(make_segment(submitted_));
    spare_.hand_over(current());
    task.prepared_path = spare_.path();
  }
  task.segment = segments_.back();
  task.bytes = std::move(inline_pieces_);
  buffer_.pieces(submitted_, buffer_.sealed(), task.bytes);
  submitted_ = buffer_.sealed();
  return task;
}

// --- syncing ------------------------------------------------------------------------------------

AppendLog::Start AppendLog::stop() {
  QUORIS_ASSERT(is_idle());
  allow_prewriting(false);
  return written_segments();
}

AppendLog::Start AppendLog::written_segments() const {
  Start start{.end = written_, .segments = {}};
  if (failed_ || is_renewing_) return start;
  for (const SegmentPtr& segment : segments_) {
    // A segment gets its name with its first write.
    const bool has_name = segment->name_is_durable || segment->head.begin < written_;
    if (has_name) start.segments.push_back(segment->head);
  }
  return start;
}

LogPosition AppendLog::acknowledged() const {
  if (options_.policy == SyncPolicy::always) return synced_;
  const bool holds = sync_is_late_ && options_.policy == SyncPolicy::every_second;
  const LogPosition within_budget = synced_ + std::min(distance(synced_, written_), unsynced_max_);
  const LogPosition allowed = std::max(within_budget, acknowledged_min_);
  return holds ? std::min(allowed, held_at_) : allowed;
}

void AppendLog::set_memory_budget(uint64_t sync_bytes, uint64_t unsynced_max) {
  acknowledged_min_ = acknowledged();
  options_.sync_bytes = sync_bytes;
  unsynced_max_ = unsynced_max;
}

bool AppendLog::prefers_direct(uint64_t bytes) const {
  const Segment& segment = *segments_.back();
  return segment.files.direct != nullptr && segment.prewritten > 0 &&
         bytes <= DirectWrites::kBytesMax && direct_.is_advisable(clock_.monotonic_ns());
}

// Two writes that share a block can land in either order, and the older one lacks the frames of the
// newer one. So nothing begins beside a direct write, and earlier jobs drain before it.
size_t AppendLog::sync_depth() const {
  if (options_.policy != SyncPolicy::always) return 1;
  if (QUORIS_PLANTED("log: a direct write overlaps another write")) return pacer_.depth();
  const bool is_writing_directly = !syncs_.empty() && syncs_.front()->is_direct;
  if (is_writing_directly || prefers_direct(distance(submitted_, buffer_.sealed()))) return 1;
  return pacer_.depth();
}

// Under `always`: starts a job for all that is in no fsync yet, as soon as the pacer lets it.
void AppendLog::write_and_sync() {
  if (write_in_flight_ || syncing() == buffer_.sealed()) return;
  if (syncs_held_from_ && syncing() >= std::max(*syncs_held_from_, sync_wanted_)) return;
  if (!syncs_.empty()) {
    if (syncs_.size() >= sync_depth() || pace_timer_ != TimerId{0}) return;
    const uint64_t since_us = (clock_.monotonic_ns() - syncs_.back()->began_ns) / kNsPerUs;
    if (since_us < pacer_.spacing_us()) {
      pace_timer_ = timers_.schedule(pacer_.spacing_us() - since_us, [this] {
        pace_timer_ = TimerId{0};
        pump();
      });
      return;
    }
    QUORIS_REACHED("log: fsyncs overlap");
  }
  timers_.cancel(std::exchange(pace_timer_, TimerId{0}));
  WriteTask write = next_write();
  write.has_failed = write_has_failed_;
  start_sync(submitted_, std::move(write));
}

// Leaves out the files and names that the fsyncs in flight cover.
SyncTask AppendLog::next_sync(LogPosition to) {
  const LogPosition from = syncing();
  SyncTask task;
  size_t first = segments_.size() - 1;
  while (segments_[first]->head.begin > from) --first;
  for (size_t i = first; i < segments_.size() && segments_[i]->head.begin < to; ++i) {
    const Segment& segment = *segments_[i];
    task.segments.push_back(segments_[i]);
    if (!segment.name_is_durable && segment.head.begin >= from) task.directory = options_.directory;
  }
  task.descriptor = std::exchange(next_descriptor_, (next_descriptor_ + 1) % kSyncsMax);
  return task;
}

bool AppendLog::sync_is_due() const {
  if (options_.policy == SyncPolicy::always || !syncs_.empty() || written_ == synced_) return false;
  const bool is_never = options_.policy == SyncPolicy::never;
  const uint64_t bytes_max =
      std::min(is_never ? options_.kept_bytes : UINT64_MAX, options_.sync_bytes);
  if (sync_wanted_ > synced_ || buffer_.retained() >= bytes_max || is_behind()) return true;
  return options_.policy == SyncPolicy::every_second && sync_timer_ == TimerId{0} &&
         clock_.monotonic_ns() >= next_sync_ns_;
}

// `write` has no segment if all up to `to` is written already.
void AppendLog::start_sync(LogPosition to, WriteTask write) {
  bytes_per_sync_ =
      (bytes_per_sync_ * (kSyncsAveraged - 1) + distance(syncing(), to)) / kSyncsAveraged;
  SyncTask task = next_sync(to);
  const SyncPtr sync = begin_sync(to);
  sync->write = std::move(write);
  sync->task = std::move(task);
  if (!start_direct(sync)) start_job(sync);
  if (sync->write.segment != nullptr) direct_.note_write(sync->write);
}

// A direct write syncs only its own blocks, so all earlier bytes and the name must be durable.
bool AppendLog::start_direct(const SyncPtr& sync) {
  const WriteTask& write = sync->write;
  if (write.segment == nullptr || !write.segment->name_is_durable) return false;
  if (write.at != synced_ && !QUORIS_PLANTED("log: a direct write overlaps another write")) {
    return false;
  }
  if (!prefers_direct(distance(write.at, sync->to))) return false;
  const DirectWrites::Blocks blocks = direct_.blocks_of(write);
  if (blocks.pieces.empty()) return false;
  const auto done = [self = self_.ref(), sync](const Status& status) {
    if (AppendLog* const log = self.get()) log->on_direct_done(sync, status);
  };
  sync->is_direct =
      disk_.submit_direct(*write.segment->files.direct, blocks.offset, blocks.pieces, done)
          .has_value();
  const uint64_t now_ns = clock_.monotonic_ns();
  if (!sync->is_direct || now_ns - sync->began_ns > kSlowWriteNs) direct_.pause(now_ns);
  return sync->is_direct;
}

void AppendLog::on_direct_done(const SyncPtr& sync, const Status& status) {
  if (!status && status.error().code == Errc::unsupported) {
    QUORIS_REACHED("log: a thread repeats a refused direct write");
    sync->is_direct = false;
    direct_.pause(clock_.monotonic_ns());
    return start_job(sync);
  }
  if (status) ++figures_.direct_writes;
  on_sync_done(*sync, status);
}

void AppendLog::start_job(const SyncPtr& sync) {
  Disk::LogJob job{.sync = [sync, &disk = disk_] { return sync->task.run(disk); }};
  if (sync->write.segment != nullptr) {
    job.write = [sync, &disk = disk_] { return sync->write.run(disk); };
  }
  submit(std::move(job),
         [sync](AppendLog& log, const Status& status) { log.on_sync_done(*sync, status); });
}

AppendLog::SyncPtr AppendLog::begin_sync(LogPosition to) {
  QUORIS_ASSERT(syncs_.size() < kSyncsMax);
  auto sync = std::make_shared<Sync>();
  sync->to = to;
  sync->began_ns = clock_.monotonic_ns();
  sync->began_alone = syncs_.empty();
  sync->late_timer = timers_.schedule(kUsPerSecond, [this] { on_sync_late(); });
  next_sync_ns_ = sync->began_ns + kUsPerSecond * kNsPerUs;
  syncs_.push_back(sync);
  return sync;
}

void AppendLog::on_sync_late() {
  if (!std::exchange(sync_is_late_, true)) held_at_ = written_;
  ++figures_.delayed_syncs;
}

void AppendLog::end_sync(Sync& sync) {
  sync.is_done = true;
  sync.write = WriteTask();  // its hold on the buffer's chunks
  sync_is_late_ = false;
  timers_.cancel(sync.late_timer);
  figures_.last_sync_us = (clock_.monotonic_ns() - sync.began_ns) / kNsPerUs;
  figures_.total_sync_us += figures_.last_sync_us;
  ++figures_.syncs;
}

void AppendLog::on_sync_done(Sync& sync, const Status& status) {
  end_sync(sync);
  if (&sync != syncs_.front().get()) QUORIS_REACHED("log: fsyncs end out of order");
  const bool is_new_failure = !status && !sync.is_void;
  if (status) {
    pacer_.note(figures_.last_sync_us, sync.began_alone);
    direct_.note_sync(figures_.last_sync_us, sync.is_direct, clock_.monotonic_ns());
  } else {
    sync.is_void = true;
    for (const SyncPtr& each : syncs_) {
      if (QUORIS_PLANTED("log: an fsync counts behind a failed one")) break;
      each->is_void = each->is_void || each->to > sync.to;
    }
  }
  const LogPosition before = synced_;
  if (status && !sync.is_void && QUORIS_PLANTED("log: an fsync counts before an earlier one")) {
    synced_ = std::max(synced_, sync.to);
  }
  for (; !syncs_.empty() && syncs_.front()->is_done; syncs_.pop_front()) {
    const Sync& first = *syncs_.front();
    if (first.is_void) continue;
    if (first.to > written_) note_written(first.to);
    note_synced(first.task, first.to);
  }
  if (is_new_failure) fail(status.error());
  if (synced_ != before) owner_.on_log_advanced();
  pump();
}

void AppendLog::note_synced(const SyncTask& task, LogPosition to) {
  resize_window(distance(std::min(synced_, to), to));
  synced_ = to;
  buffer_.release(to);
  ticks_behind_ = 0;
  if (!is_behind()) behind_since_ns_.reset();
  for (const SegmentPtr& segment : task.segments) segment->name_is_durable = true;
  // From the newest on, up to those that are closed already.
  for (size_t i = segments_.size() - 1; i-- > 0 && segments_[i]->files.writing != nullptr;) {
    if (segments_[i + 1]->head.begin <= to) segments_[i]->files = SegmentFiles();
  }
}

// A short fsync shows only the least that the disk can do, so it never shrinks the window.
void AppendLog::resize_window(uint64_t synced_bytes) {
  const uint64_t took_us = std::max(figures_.last_sync_us, kUsPerSecond / kWindowGrowth);
  const uint64_t least = took_us > kUsPerSecond ? kWindowBytesMin : window_bytes_;
  window_bytes_ = std::max(least, synced_bytes * kUsPerSecond / took_us);
}

uint64_t AppendLog::lag_us() const {
  if (!behind_since_ns_ || !is_behind()) return 0;
  const uint64_t since_ns =
      std::min(*behind_since_ns_, syncs_.empty() ? UINT64_MAX : syncs_.front()->began_ns);
  const uint64_t lag_us =
      std::max((clock_.monotonic_ns() - since_ns) / kNsPerUs, figures_.last_sync_us);
  return lag_us - std::min(lag_us, large_batch_us());
}

void AppendLog::arm_sync_timer() {
  const bool waits = options_.policy != SyncPolicy::always && written_ != synced_;
  if (!waits || !syncs_.empty() || sync_timer_ != TimerId{0}) return;
  if (options_.policy == SyncPolicy::never) {
    sync_timer_ = timers_.schedule(kWrittenOutAfterUs, [this] {
      sync_timer_ = TimerId{0};
      sync_wanted_ = written_;
      pump();
    });
    return;
  }
  const uint64_t now_ns = clock_.monotonic_ns();
  const uint64_t delay_ns = next_sync_ns_ > now_ns ? next_sync_ns_ - now_ns : 0;
  sync_timer_ = timers_.schedule(delay_ns / kNsPerUs + 1, [this] {
    sync_timer_ = TimerId{0};
    pump();
  });
}

void AppendLog::request_sync() {
  sync_wanted_ = buffer_.sealed();
  pump();
}

void AppendLog::hold_syncs(bool holds) {
  if (holds == syncs_held_from_.has_value()) return;
  syncs_held_from_ = holds ? std::optional(buffer_.sealed()) : std::nullopt;
  if (!holds) pump();
}

void AppendLog::set_policy(SyncPolicy policy) {
  if (policy != options_.policy) timers_.cancel(std::exchange(sync_timer_, TimerId{0}));
  options_.policy = policy;
  pump();
}

bool AppendLog::is_idle() const {
  return !failed_ && !is_renewing_ && synced_ == buffer_.sealed() && !has_jobs();
}

// Not under `never`: nobody would sync it.
bool AppendLog::wants_mark() const {
  return options_.policy != SyncPolicy::never && is_idle() && !buffer_.is_marked();
}

void AppendLog::arm_mark() {
  if (mark_timer_ != TimerId{0} || !wants_mark()) return;
  mark_timer_ = timers_.schedule(kMarkAfterUs, [this, seen = batches_] {
    mark_timer_ = TimerId{0};
    if (batches_ == seen && wants_mark()) buffer_.mark(synced_);
    pump();
  });
}

// --- segments -----------------------------------------------------------------------------------

uint64_t AppendLog::room_in_segment() const {
  const Segment& segment = *segments_.back();
  const uint64_t used = segment_offset(segment.head.begin, submitted_);
  return segment.prewritten - std::min(segment.prewritten, used);
}

bool AppendLog::is_segment_full() const {
  return distance(last_segment(), submitted_) >= options_.segment_bytes && room_in_segment() == 0;
}

uint64_t AppendLog::bytes_to_prewrite() const {
  const uint64_t logged = distance(opened_at_, written_);
  const bool helps =
      options_.policy == SyncPolicy::always && prewriting_helps_ &&
      logged >= QUORIS_LIMIT("log: tiny prewritten segments", options_.prewrite_after_bytes,
                             kTinyPrewriteAfterBytes) &&
      bytes_per_sync_ <= kPrewriteSyncBytesMax;
  return helps && may_prewrite_ ? std::min(options_.segment_bytes, kPrewriteGrowth * logged) : 0;
}

// In good time, so that a full segment finds the next one ready and no turn waits for the file
// system. If it fails the segment grows on, and some megabytes later it is tried again.
void AppendLog::prepare_segment() {
  if (spare_.is_busy() && is_segment_full()) spare_.cut_short();
  // The last segment has the spare's name until its first write has run.
  if (spare_.is_busy() || spare_.is_ready() || written_ <= last_segment()) return;
  if (spare_.take_failure()) prepare_at_ = written_ + options_.segment_bytes / 8;
  const uint64_t bytes = bytes_to_prewrite();
  const uint64_t size = bytes > 0 ? current().prewritten : options_.segment_bytes;
  if (distance(last_segment(), written_) < size / 2 || written_ < prepare_at_) return;
  spare_.prepare(bytes);
}

void AppendLog::set_segment_bytes(uint64_t bytes) {
  if (std::exchange(options_.segment_bytes, bytes) <= bytes || failed_) return;
  if (std::max(room_in_segment(), spare_.bytes()) > bytes) free_prewritten();
  prepare_segment();
}

void AppendLog::allow_prewriting(bool is_allowed) {
  may_prewrite_ = is_allowed;
  if (!is_allowed) free_prewritten();
}

// While a job may be writing the segment, its space stays.
void AppendLog::free_prewritten() {
  if (spare_.is_prewritten()) spare_.discard();
  if (room_in_segment() == 0 || written_ != submitted_ || write_in_flight_) return;
  current().prewritten = 0;
  static_cast<void>(current().files.writing->truncate(segment_offset(last_segment(), written_)));
}

std::vector<LogRange> AppendLog::release_before(LogPosition position) {
  std::vector<LogRange> released;
  const LogPosition needed = std::min(position, synced_);
  // The first file that is kept has to be durable, head and name.
  const auto goes = [needed](const Segment& next) {
    return next.name_is_durable && next.head.begin <= needed;
  };
  while (segments_.size() > 1 && goes(*segments_[1])) {
    released.push_back({.begin = first(), .end = segments_[1]->head.begin});
    segments_.pop_front();
  }
  return released;
}

// --- when the disk fails ------------------------------------------------------------------------

void AppendLog::fail(const Error& error) {
  figures_.last_error = error.message;
  ++figures_.failures;
  spare_.cut_short();
  if (!failed_) {
    failed_ = true;
    retry_us_ = kRetryMinUs;
    owner_.on_log_failed(error);
  }
  if (retry_timer_ == TimerId{0}) arm_retry();
}

void AppendLog::renew() {
  is_renewing_ = true;
  spare_.discard();
  pump();
}

void AppendLog::arm_retry() {
  retry_timer_ = timers_.schedule(retry_us_, [this] {
    retry_timer_ = TimerId{0};
    rewrite();
  });
  retry_us_ = std::min(retry_us_ * 2, kRetryMaxUs);
}

void AppendLog::rewrite() {
  if (has_jobs()) return arm_retry();
  const LogPosition to = buffer_.sealed();
  auto task = std::make_shared<RewriteTask>();
  task->segment = make_segment(synced_);
  task->directory = options_.directory;
  buffer_.pieces(synced_, to, task->bytes);
  for (const SegmentPtr& each : segments_) {
    if (each->head.begin > synced_) task->replaced.push_back(each->path);
  }
  if (room_in_segment() > 0) {
    task->trimmed = segments_.back();
    task->trim_at = segment_offset(last_segment(), submitted_);
    current().prewritten = 0;
  }
  write_in_flight_ = true;
  submit({.write = [task, &disk = disk_] { return task->run(disk); }},
         [task, sync = begin_sync(to)](AppendLog& log, const Status& status) {
           log.write_in_flight_ = false;
           log.end_sync(*sync);
           log.syncs_.clear();
           if (!status) return log.fail(status.error());
           log.on_rewritten(task->segment, sync->to);
         });
}

void AppendLog::on_rewritten(const SegmentPtr& segment, LogPosition to) {
  while (!segments_.empty() && segments_.back()->head.begin >= segment->head.begin) {
    segments_.pop_back();
  }
  if (!segments_.empty()) segments_.back()->files = SegmentFiles();
  segments_.push_back(segment);
  *write_has_failed_ = false;
  submitted_ = to;
  note_written(to);
  note_synced({.segments = {segment}, .directory = {}}, to);
  is_renewing_ = false;
  if (std::exchange(failed_, false)) owner_.on_log_recovered();
  owner_.on_log_advanced();
  pump();
}

LogFigures AppendLog::figures() const {
  LogFigures figures = figures_;
  figures.size = distance(first(), buffer_.sealed());
  figures.unwritten = distance(written_, buffer_.sealed());
  figures.unsynced = distance(synced_, buffer_.sealed());
  figures.segments = segments_.size();
  figures.sync_depth = static_cast<uint32_t>(sync_depth());
  figures.prewritten = prewritten();
  figures.sync_in_flight = !syncs_.empty();
  figures.failed = failed_;
  return figures;
}

}  // namespace quoris::persistence
