// Uploader: copies the directory of a running continuous backup to a remote.
//
// It reads the directory as any reader does, on a thread of its own, so the store can't stall the
// backup. Each round uploads the new journal, then an index, and then as much of a base as fits
// into the interval. Heartbeats alone go up less often. Now and then a round begins with a listing,
// which shows other writers, lost pieces, and the files to remove.
//
// Invariants: an index names only pieces that are whole. No name is written twice, because a
// failed upload may still arrive. A folder is removed only when no index names it, or when the
// store is full and the retention has released it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "tools/continuous/retention.h"
#include "tools/remote/claim.h"

namespace quoris::tools::remote {

class Uploader {
 public:
  Uploader(const UploadEnvironment& environment, const BackupOptions& options);

  struct Pause {
    int64_t ms = 0;
    bool ends_early = true;  // if the directory has news
  };

  // Runs a round, and returns the pause before the next.
  Pause run_round();

  [[nodiscard]] const UploadStatus& status() const { return status_; }

  // Whether the last round has left the directory's newest state in the remote. Errors:
  // limit_exceeded or io if a further round may do so.
  [[nodiscard]] Status completion() const;

 private:
  [[nodiscard]] Status upload();
  [[nodiscard]] Status survey();
  [[nodiscard]] Status confirm();
  [[nodiscard]] Status plan();
  [[nodiscard]] Status upload_news();
  // Returns the time of the last heartbeat if the journal has grown, but by nothing else.
  [[nodiscard]] std::optional<int64_t> idle_until_ms();
  [[nodiscard]] Status upload_users();
  [[nodiscard]] Status upload_journal(size_t position);
  [[nodiscard]] Status upload_journal_piece(Chain& chain, persistence::JournalFiles& journal);
  [[nodiscard]] Status sync_journal(uint64_t history);
  [[nodiscard]] Status upload_bases();
  [[nodiscard]] Status upload_base_piece(StoredBase& base);
  // Uploads the next piece of the folder that takes this stream, and returns it as a run.
  [[nodiscard]] Result<Run> put(const std::string& stream, std::string_view payload);
  void note_newest_base();
  [[nodiscard]] bool has_changes() const;
  [[nodiscard]] Status publish(int64_t silence_ms);
  [[nodiscard]] continuous::Retention retention_of(const Index& index) const;
  // Returns the --release that another writer waits for, or 0.
  [[nodiscard]] int64_t held_ms_of(const Index& other) const;
  [[nodiscard]] bool has_expired(std::string_view writer) const;
  void sweep(bool needs_room);
  void report(const Status& round);
  [[nodiscard]] int64_t monotonic_ms() const;

  [[nodiscard]] int64_t elapsed_ms() const { return monotonic_ms() - began_ms_; }

  const UploadEnvironment& env_;
  const BackupOptions& options_;
  Claim claim_;
  continuous::Catalog catalog_;
  Index index_;
  std::map<std::string, Run> folders_;   // that take the next pieces, by stream
  std::set<std::string> damaged_bases_;  // by name; their uploads stay unfinished
  std::string users_;                    // the last upload of the users' log
  Run users_run_;
  std::string damage_;  // the last that was found in the local journal
  uint64_t piece_bytes_;
  std::optional<Listing> files_;  // if this round has listed them
  int64_t current_ms_;            // up to which the remote has all writes, by the source's clock
  uint64_t journal_end_ = 0;      // in the last round
  continuous::Base newest_base_;  // of the restorable ones
  int64_t indexes_until_listing_ = 0;
  int failures_ = 0;  // of consecutive rounds
  int repairs_ = 0;   // since the newest state was last whole
  // These are of the monotonic clock.
  int64_t began_ms_ = 0;
  int64_t newest_base_ms_ = 0;
  int64_t list_at_ms_ = 0;
  int64_t confirm_at_ms_ = 0;
  int64_t problem_logged_ms_ = 0;
  Status problem_ = ok();
  bool is_refused_ = false;  // the remote is not this writer's, or that is unknown
  bool is_repair_unpublished_ = false;
  bool is_behind_ = false;  // the round has left work
  bool has_sweep_failed_ = false;
  UploadStatus status_;
};

}  // namespace quoris::tools::remote
