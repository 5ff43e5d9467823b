// What the log does to its files: each task is handed all it needs, and runs on whatever thread.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "base/disk.h"
#include "persistence/log_buffer.h"
#include "persistence/segment.h"

namespace quoris::persistence {

// The most fsyncs of the log that are in flight. With more, a write waits less for the next one to
// begin, but the disk has to serve more of them.
inline constexpr size_t kSyncsMax = 4;

inline constexpr std::array<char, Disk::kBlockBytes> kZeroBlock{};

// Linux reports a failed writeback once to each descriptor that was open at the time. So each fsync
// in flight has its own, and all are opened before the first write.
struct SegmentFiles {
  std::unique_ptr<File> writing;
  std::array<std::unique_ptr<File>, kSyncsMax> syncing;
  std::unique_ptr<File> direct;  // null unless the file is prewritten and allows direct I/O
};

struct Segment {
  SegmentHead head;
  std::string path;
  SegmentFiles files;       // empty once nothing more is written to it
  uint64_t prewritten = 0;  // the size of the file before its first frame; 0: it is appended to
  bool name_is_durable = false;
};

// Shared with the tasks that use it: they may outlive the log.
using SegmentPtr = std::shared_ptr<Segment>;

// Opens a file that is there.
[[nodiscard]] Status open_segment(Disk& disk, const std::string& path, SegmentFiles& files);

// Makes an empty file, instead of one that may be there.
[[nodiscard]] Status create_segment(Disk& disk, const std::string& path, SegmentFiles& files);

// Bytes from the buffer to the end of a segment.
struct WriteTask {
  SegmentPtr segment;
  std::string prepared_path;  // not empty: the segment is begun, from the file under this name
  LogPosition at{0};
  LogBuffer::Pieces bytes;
  // Shared by writes that are queued behind each other: one behind a failed write would leave a
  // hole, so it fails too. Null for a write that runs alone.
  std::shared_ptr<bool> has_failed;

  [[nodiscard]] Status run(Disk& disk) const;
};

// What was written to these segments becomes durable.
struct SyncTask {
  std::vector<SegmentPtr> segments;
  std::string directory;  // not empty: it is synced, too
  size_t descriptor = 0;  // the index in SegmentFiles::syncing

  [[nodiscard]] Status run(Disk& disk) const;
};

// After a failure: a new segment with all that is not known to be durable, which is durable
// afterwards. It takes its name last, and then the files it takes the place of are removed.
struct RewriteTask {
  SegmentPtr segment;
  std::string directory;
  LogBuffer::Pieces bytes;
  std::vector<std::string> replaced;
  SegmentPtr trimmed;  // not null: its prewritten space from `trim_at` on is freed first
  uint64_t trim_at = 0;

  [[nodiscard]] Status run(Disk& disk) const;
};

}  // namespace quoris::persistence
