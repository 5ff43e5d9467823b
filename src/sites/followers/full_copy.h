// FullCopy: a snapshot at an exact offset of the journal, and the journal's tail from there on.
//
// Both are temporary files. So the primaries keep their snapshots only as long as the disk needs,
// however slow a follower is, and the backlog need not last until the follower has loaded the copy.
// The tail ends at its limit, or when the journal's id changes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/weak_self.h"
#include "persistence/spill_file.h"
#include "server/storage/journal_protocol.h"
#include "sites/jobs/copy_space.h"
#include "sites/jobs/snapshot_export.h"

namespace quoris::server {

class JournalClient;

class FullCopy final : private SnapshotExport::Sink {
 public:
  struct Options {
    SnapshotExport::Options snapshot;
    std::string directory;
    // The tail may reach this multiple of client-output-buffer-limit for replicas, or of the
    // snapshot's size if that is larger.
    uint64_t tail_factor = 1;
    uint64_t read_bytes_max = 0;        // of one read of the journal
    std::function<void()> on_progress;  // must not destroy the copy
    // Returns what this site lacks of its own source's data now.
    std::function<std::string()> find_missing_data;
  };

  FullCopy(Runtime& runtime, Exports& exports, JournalClient& journal, Options options);
  ~FullCopy() override;

  // Returns true if the snapshot is complete, and its offset is committed.
  [[nodiscard]] bool is_ready() const { return !is_exporting_ && is_committed_ && error_.empty(); }

  // Returns why the copy will never be ready, or an empty string.
  [[nodiscard]] const std::string& error() const { return error_; }

  // Returns true if another follower of the journal `id` can use this copy.
  [[nodiscard]] bool can_serve(std::string_view id, rdb::Dialect dialect) const;

  [[nodiscard]] const CopyPoint& point() const { return point_; }

  // Returns what the site lacked when the snapshot began, or an empty string.
  [[nodiscard]] const std::string& missing_data() const { return missing_data_; }

  [[nodiscard]] persistence::SpillFile& snapshot() { return snapshot_; }

  [[nodiscard]] persistence::SpillFile& tail() { return tail_; }

  [[nodiscard]] bool is_tail_growing() const { return is_tail_growing_; }

  [[nodiscard]] bool has_tail_overflowed() const { return has_tail_overflowed_; }

  void fail(std::string_view error);

  // Until this is false, destroying the copy would leave snapshots at the primaries.
  [[nodiscard]] bool is_exporting() const { return is_exporting_; }

  bool was_loaded = false;               // a follower has acknowledged it
  std::optional<uint64_t> last_read_ns;  // when a follower last took bytes of it

 private:
  [[nodiscard]] Demand demand() override { return error_.empty() ? Demand::more : Demand::cancel; }

  void write(std::string_view bytes) override;
  void on_cut(const CopyPoint& point) override;
  void on_end(std::string_view error) override;

  void read_tail();
  void on_tail(const JournalAnswer& answer);
  void end_tail(std::string_view reason);
  [[nodiscard]] uint64_t tail_limit() const;

  Runtime& runtime_;
  JournalClient& journal_;
  rdb::Dialect dialect_;
  Options options_;
  CopyPoint point_;
  std::string missing_data_;
  persistence::SpillFile snapshot_;
  persistence::SpillFile tail_;
  CopySpace space_;
  std::string error_;
  bool is_exporting_ = true;
  bool is_committed_ = false;
  bool is_tail_growing_ = true;
  bool has_tail_overflowed_ = false;
  uint32_t failed_reads_ = 0;
  TimerId timer_{0};
  SnapshotExport export_;
  WeakSelf<FullCopy> self_{*this};
};

}  // namespace quoris::server
