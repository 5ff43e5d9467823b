// Durability: what a node's next start may conclude from its files.
// docs/internals/storage.md, "Trust after a start".
#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"
#include "server/storage/durability.h"
#include "server/storage/storage.h"

namespace quoris::server {

using persistence::Awaited;
using persistence::LastEnd;
using persistence::LogTail;

namespace {

// Returns true if acknowledged writes may be missing. A run without a log has promised nothing.
bool may_lack_writes(const persistence::DataDirectory& directory, LogTail tail,
                     bool is_mark_beyond) {
  if (directory.was_unlogged()) return false;
  if (tail == LogTail::shortened || (tail == LogTail::copied && is_mark_beyond))
    return !QUORIS_PLANTED("loss: a standalone node ignores its end mark");
  const bool has_lost_cache =
      directory.last_end() == LastEnd::cache_lost || directory.last_end() == LastEnd::copied;
  return has_lost_cache && directory.identity().awaited == Awaited::written;
}

}  // namespace

// Returns false if this run can't keep an end mark.
bool Durability::judge_log_tail() {
  const Status opened = end_mark_.open(runtime_.env().disk, directory_->path());
  directory_->use_end_mark(end_mark_.identity());
  if (!opened) {
    runtime_.log().write(
        LogLevel::warning,
        "cannot keep a mark of the log's end: {}. If this node is killed during a write, it will "
        "recover as after a power cut. Check the disk",
        opened.error().message);
  }
  const persistence::Identity& last_run = directory_->identity();
  const persistence::LogRange run{.begin = last_run.durable_end, .end = report_->log.end};
  const LastEnd last_end = directory_->last_end();
  if (last_end == LastEnd::copied) {
    report_->tail = LogTail::copied;
  } else if (last_end == LastEnd::killed && !directory_->was_unlogged()) {
    report_->tail = end_mark_.compare(run);
  } else if (last_end == LastEnd::cache_lost && last_run.awaited == Awaited::synced &&
             !QUORIS_PLANTED("loss: a torn write counts under appendfsync always")) {
    // A power cut tears only writes whose fsync had not ended, and so were not acknowledged. The
    // mark never covers those.
    const bool is_damaged =
        end_mark_.is_beyond(run) && !QUORIS_PLANTED("loss: a reboot hides a damaged tail");
    report_->tail = is_damaged ? LogTail::shortened : LogTail::complete;
  }
  const bool is_standalone = runtime_.cluster() == nullptr;
  if (is_standalone && may_lack_writes(*directory_, report_->tail, end_mark_.is_beyond(run)))
    directory_->note_possible_loss();
  if (report_->tail == LogTail::shortened && !directory_->was_unlogged()) {
    runtime_.log().write(
        LogLevel::warning,
        "the append-only log is shorter than this node left it. {}. Check the disk",
        is_standalone ? "The last writes are lost"
                      : "The node needs the other replicas for the missing writes");
  }
  return opened.has_value();
}

// What the next start may rely on if this one is interrupted.
Awaited Durability::awaited_at_start() const {
  // A standalone node's doubt goes into the identity, in the same write as this value.
  if (runtime_.cluster() == nullptr) return awaited();
  if (awaited() == Awaited::nothing || directory_->was_unlogged() || report_->log.follows_repair)
    return Awaited::nothing;
  // With a complete log, this start has no doubt to record first.
  const persistence::Identity& last_run = directory_->identity();
  const bool has_tail = report_->tail == LogTail::unknown ? report_->log.torn_bytes == 0
                                                          : report_->tail == LogTail::complete;
  const bool is_complete = has_tail && (last_run.clean_end || last_run.awaited == Awaited::synced);
  return is_complete && awaited() == Awaited::synced &&
                 !QUORIS_PLANTED("loss: a broken start counts under appendfsync always")
             ? Awaited::synced
             : Awaited::starting;
}

// The old mark may go only now that the identity has recorded this start.
void Durability::begin_end_mark() {
  const Position end = report_->log.end;
  end_mark_.begin({.begin = end, .end = end});
  files_.keep(
      persistence::kEndMarkName,
      [this, end] {
        Status opened = end_mark_.open(runtime_.env().disk, directory_->path());
        if (!opened) return opened;
        end_mark_.begin({.begin = end, .end = written_segments().end});
        directory_->use_end_mark(end_mark_.identity());
        return directory_->rewrite_identity();
      },
      nullptr);
}

// This run counts for nothing until what its start has concluded about the last one is durable.
// Otherwise a crash in between would hide a loss.
void Durability::sync_start() {
  awaited_wanted_ = awaited();
  if (runtime_.replication() == nullptr || !log_) {
    weaker_until_ = Position{0};
    return;
  }
  storage_.outbox().end_turn();
  weaker_until_ = log_->appended();
  log_->request_sync();
}

Awaited Durability::awaited() const {
  if (!runtime_.values().appendonly) return Awaited::nothing;
  return runtime_.values().appendfsync == AppendFsync::always ? Awaited::synced : Awaited::written;
}

// Records a weaker policy before it applies, and a stronger one once it holds for the whole log.
void Durability::note_awaited() {
  if (!is_ready() || is_finishing_) return;
  const Awaited wanted = awaited();
  if (std::exchange(awaited_wanted_, wanted) != wanted &&
      !QUORIS_PLANTED("loss: a stronger policy counts before earlier writes are fsynced")) {
    weaker_until_ = std::max(weaker_until_, end_of_turn());
  }
  if (wanted == awaited_marked_) return;
  if (runtime_.cluster() != nullptr && runtime_.replication() == nullptr) return;
  const bool is_weaker = wanted == Awaited::nothing || awaited_marked_ == Awaited::synced;
  if (!is_weaker && (!is_log_complete() || log_->synced() < weaker_until_)) return;
  if (awaited_marked_ == Awaited::written && wanted == Awaited::synced &&
      QUORIS_PLANTED("loss: a run counts with its weakest policy")) {
    return;
  }
  if (const Status marked = directory_->mark_running(report_->log.end, wanted); marked) {
    awaited_marked_ = wanted;
  } else {
    runtime_.log().write(LogLevel::warning,
                         "cannot record the current fsync policy in the data directory, where "
                         "crash recovery reads it: {}. The node keeps retrying; if it crashes "
                         "first, it may not notice that it has lost recent writes. Check the disk",
                         marked.error().message);
  }
}

// After a failure, the next tick tries again. Until then a restart only waits longer for peers.
void Durability::note_confirmed() {
  if (!is_ready() || is_finishing_ || !directory_->is_unconfirmed()) return;
  const member::Replication* const replication = runtime_.replication();
  const bool awaits_peers = replication == nullptr ? runtime_.cluster() != nullptr
                                                   : replication->has_unconfirmed_replicas();
  if (awaits_peers) return;
  static_cast<void>(directory_->confirm());
}

void Durability::log_commit_record() {
  member::Replication* const replication = runtime_.replication();
  if (replication == nullptr || is_finishing_) return;
  const std::string key = replication->take_commit_record(turn_has_batches_);
  if (key.empty()) [[likely]]
    return;
  // The keyspace of the replica states follows those of the partitions.
  const store::Mutation record{.kind = store::MutationKind::remove,
                               .db = static_cast<DbIndex>(raw(runtime_.layout().capacity())),
                               .key = key,
                               .value = {}};
  log_->append({&record, 1});
  turn_has_batches_ = true;
}

}  // namespace quoris::server
