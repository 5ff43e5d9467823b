// Uploader: copies the directory of a running continuous backup to a remote.
//
// It reads the directory as any reader does, on a thread of its own, so the store can't stall the
// backup. Each round uploads the new journal, then an index, and then as much of a base as fits
// into the interval.
//
// Invariants: an index names only pieces that are whole. No name is written twice, because a
// failed upload may still arrive. A folder is removed only when no index names it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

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

 private:
  [[nodiscard]] Status upload();
  [[nodiscard]] Status plan();
  [[nodiscard]] Status upload_users();
  [[nodiscard]] Status upload_journal(size_t position);
  [[nodiscard]] Status upload_journal_piece(Chain& chain, persistence::JournalFiles& journal);
  [[nodiscard]] Status sync_journal(uint64_t history);
  [[nodiscard]] Status upload_bases();
  [[nodiscard]] Status upload_base_piece(StoredBase& base);
  // Uploads the next piece of the folder that takes this stream, and returns it as a run.
  [[nodiscard]] Result<Run> put(const std::string& stream, std::string_view payload);
  [[nodiscard]] Status publish();
  [[nodiscard]] Status sweep();
  void report(const Status& round);
  [[nodiscard]] int64_t elapsed_ms() const;

  const UploadEnvironment& env_;
  const BackupOptions& options_;
  Claim claim_;
  continuous::Catalog catalog_;
  Index index_;
  std::map<std::string, Run> folders_;   // that take the next pieces, by stream
  std::set<std::string> in_use_;         // the folders of the indexes that the next sweep keeps
  std::set<std::string> damaged_bases_;  // by name; their uploads stay unfinished
  std::string users_;                    // the last upload of the users' log
  Run users_run_;
  std::string damage_;  // the last that was found in the local journal
  uint64_t piece_bytes_;
  uint64_t began_ns_ = 0;
  Status problem_ = ok();
  uint64_t problem_logged_ns_ = 0;
  bool is_behind_ = false;  // the round has left work
  bool has_sweep_failed_ = false;
  UploadStatus status_;
};

}  // namespace quoris::tools::remote
