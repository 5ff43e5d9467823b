// StagingArea: the memory, disk space and log bandwidth that a node's incoming resyncs share.
//
// One limit bounds two things: the received data that waits in memory, and the applied data that
// the log buffers until its fsync. The rest waits in spill files, which all partitions share.
// docs/internals/repair.md, "Staging".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/disk.h"
#include "base/tally.h"
#include "base/weak_self.h"
#include "cluster/data/replicator_parts.h"

namespace quoris::persistence {
class SpillFile;
}

namespace quoris::data {

class StagingArea {
 public:
  // Bytes in a spill file. The file is removed with its last extent.
  struct Extent {
    std::shared_ptr<persistence::SpillFile> file;
    uint64_t offset = 0;
    size_t size = 0;
  };

  // `parts` must outlive this object.
  explicit StagingArea(const ReplicatorParts& parts);

  [[nodiscard]] const ReplicatorParts& parts() const { return parts_; }

  // --- received data -----------------------------------------------------------------------------
  [[nodiscard]] size_t limit() const;
  [[nodiscard]] size_t memory() const;

  // Makes `tally` a part of memory().
  void attach(Tally& tally) { tally.attach(memory_); }

  // Returns true if so many more bytes may be queued in memory.
  [[nodiscard]] bool fits(size_t bytes) const;
  [[nodiscard]] Result<Extent> spill(std::string_view bytes);
  // Logs that the disk has failed a resync, at most once a minute.
  void note_failure(PartitionIndex partition, const Error& error);

  // --- the log -----------------------------------------------------------------------------------
  void note_logged(size_t bytes) { unsynced_bytes_ += bytes; }

  [[nodiscard]] bool has_log_room() const;

  // --- the memory of the keys --------------------------------------------------------------------
  // Records how many bytes the node is above `maxmemory`.
  void note_excess(uint64_t bytes) { excess_ = bytes; }

  [[nodiscard]] bool is_node_full() const { return excess_ > limit(); }

  // Records whether some replica has old keys that its resync may still remove.
  void set_may_shrink(bool may_shrink) { may_shrink_ = may_shrink; }

  // Records that a resync has received or removed keys.
  void note_progress() { progress_us_ = parts_.now_us(); }

  // Returns true if the node is full, and new keys should wait for other resyncs to free memory.
  [[nodiscard]] bool awaits_memory() const;

  // --- installation files ------------------------------------------------------------------------
  // Returns a permit to write a file, or null if too many are being written.
  [[nodiscard]] std::shared_ptr<void> take_write_permit();
  // Returns a name that this directory has never had.
  [[nodiscard]] std::string next_file_name();
  [[nodiscard]] std::string path_of(std::string_view name) const;
  // Makes a new file durable in the background, and then sets `*result`.
  void sync(std::shared_ptr<File> file, std::shared_ptr<std::optional<Status>> result);
  void remove(std::string_view name);

  // Removes the file once all that was logged so far is fsynced.
  void retire(std::string name) { retired_.push_back(std::move(name)); }

  // Retires the files that an earlier process has left.
  void retire_all_except(const std::set<std::string>& needed);

  // --- the turn ----------------------------------------------------------------------------------
  void begin_turn() { wants_turn_ = false; }

  // REQUIRES: the turn is logged.
  void end_turn();

  // Returns true if an fsync has ended that a resync may be waiting for.
  [[nodiscard]] bool wants_turn() const { return wants_turn_; }

 private:
  struct LogSync {
    uint64_t log_end = 0;
    size_t bytes = 0;
    std::vector<std::string> retired;
  };

  [[nodiscard]] size_t log_window() const;

  const ReplicatorParts& parts_;
  Tally::Sum memory_ = Tally::make_sum();
  std::vector<std::weak_ptr<persistence::SpillFile>> spill_files_;
  std::weak_ptr<persistence::SpillFile> open_spill_file_;
  uint64_t spill_file_bytes_max_ = 0;
  std::optional<uint64_t> failed_us_;
  uint64_t next_warning_us_ = 0;
  size_t unsynced_bytes_ = 0;
  std::optional<LogSync> log_sync_;
  uint64_t excess_ = 0;
  bool may_shrink_ = true;
  uint64_t progress_us_;
  std::shared_ptr<void> write_permit_ = std::make_shared<char>();  // its copies are counted
  uint64_t files_ = 0;
  std::vector<std::string> retired_;
  bool wants_turn_ = false;
  WeakSelf<StagingArea> self_{*this};
};

}  // namespace quoris::data
