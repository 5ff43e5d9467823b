// RaftStorage: keeps hard state, log and snapshot of a Raft durable, in the order it asks for.
//
// Batches (Persist) wait in a row; one job of the disk at a time takes all that wait and makes them
// durable with one fsync of the log, whatever their number (and two for a new term or vote, three
// for a snapshot, three for a log that is begun anew). Then the owner hears of the last of them.
//
// After an error on_storage_failed() is called, and all that wasn't reported waits, what comes
// later included, until the owner has it tried again (retry()). What the disk holds behind the last
// good write is not known then: the log is written to a new file. When that is through,
// on_storage_recovered() is called, and then the owner hears of what is durable as always.
//
// Invariants: what was reported durable survives a power cut; batches become durable in order.
// Limits: those of Raft for what waits (it hands out no more than a leader's window).
// Files: raft_files.h.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/disk.h"
#include "base/weak_self.h"
#include "cluster/raft/types.h"
#include "persistence/reread.h"

namespace quoris::raft {

// Called by the disk's jobs, never from inside a call to the storage.
class StorageOwner {
 public:
  virtual ~StorageOwner() = default;

  virtual void on_persisted(uint64_t sequence) = 0;
  virtual void on_storage_failed(const Error& error) = 0;

  virtual void on_storage_recovered() {}
};

class RaftStorage {
 public:
  struct Opened;

  // Reads what is there, cuts off what a power cut has torn, and makes the rest durable whatever
  // became of it before. Blocks. REQUIRES: the directory is there and locked.
  // Errors: corrupt (naming file and offset), unsupported, those of the disk.
  [[nodiscard]] static Result<Opened> open(Disk& disk, StorageOwner& owner, std::string directory);

  // A cluster begins with this state, and what the snapshot says. Blocks. REQUIRES: the state that
  // open() found has no snapshot and no entries, and nothing was persisted since.
  [[nodiscard]] Result<StoredState> found(SnapshotPtr snapshot);

  RaftStorage(const RaftStorage&) = delete;
  RaftStorage& operator=(const RaftStorage&) = delete;

  void persist(Persist batch);

  // Tries again what has failed. Harmless where nothing has, or while that is tried.
  void retry();

  [[nodiscard]] bool has_failed() const { return has_failed_; }

  // Returns the name of a file that was deleted or truncated, unless a batch is about to replace
  // the log. Raft::persist_all() is the remedy.
  [[nodiscard]] std::string_view find_lost_file() const;

  // Returns the files that can be reread now. Raft::persist_all() replaces damaged ones too.
  [[nodiscard]] std::vector<persistence::StoredFile> stored_files() const;

  // Nothing is in flight or waits.
  [[nodiscard]] bool is_idle() const { return !is_in_flight_ && waiting_.empty(); }

  // Size of the log's file after the last job: what a snapshot would make small again.
  [[nodiscard]] uint64_t log_bytes() const { return log_bytes_; }

  // The commit index that a start after a power cut would find.
  [[nodiscard]] LogIndex durable_commit() const { return durable_commit_; }

 private:
  struct LogFile;
  struct Job;

  RaftStorage(Disk& disk, StorageOwner& owner, std::string directory);

  void pump();
  void begin_job();
  void on_done(const std::shared_ptr<Job>& job, const Status& status);

  Disk& disk_;
  StorageOwner& owner_;
  std::string directory_;
  // Used by one job at a time; shared with it, for it may outlive this.
  std::shared_ptr<LogFile> log_;
  std::vector<Persist> waiting_;
  bool is_in_flight_ = false;
  bool has_failed_ = false;
  uint64_t log_bytes_ = 0;
  bool has_snapshot_ = false;
  size_t new_logs_ = 0;  // batches with a base that are not durable yet
  WeakSelf<RaftStorage> self_{*this};
  LogIndex durable_commit_{0};
};

struct RaftStorage::Opened {
  std::unique_ptr<RaftStorage> storage;
  StoredState state;
  uint64_t torn_bytes = 0;  // that were cut off the log
};

}  // namespace quoris::raft
