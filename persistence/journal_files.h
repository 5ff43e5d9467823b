// JournalFiles: a contiguous range of a replication stream, in checksummed files. A node's disk
// backlog and `quoris backup --follow` both use it.
//
// A file is named PREFIX + offset of its first byte (20 digits) + ".qjnl", and consists of frames
// (frame.h) whose payloads are fields (base/field_codec.h):
//   journal_head   first: the data format, the replication id, the offset of the first byte
//   journal_bytes  the offset of its first byte, the Unix time in ms of its arrival, the bytes
// Frames ignore command boundaries. An offset counts the bytes before it.
//
// A file is fsynced before the next one is created, so only the last can have a torn tail. A new
// replication id begins a new file, and the older files are part of that id's history.
//
// All calls block, and are made by one thread at a time. Memory: a file while open() runs, then a
// frame, and an index entry per kReadBytes that were read.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/disk.h"

namespace quoris::persistence {

// The prefix in a data directory.
inline constexpr std::string_view kJournalPrefix = "journal-";
inline constexpr std::string_view kJournalSuffix = ".qjnl";

class JournalFiles {
 public:
  // A frame holds at most this much of the stream, and read() returns less than twice as much.
  static constexpr size_t kReadBytes = size_t{128} << 10;
  static constexpr uint64_t kFileBytesMax = uint64_t{16} << 20;

  JournalFiles(Disk& disk, std::string directory, std::string_view prefix);

  // Finds the files and their end, and changes nothing. Errors: io, unsupported, and corrupt if the
  // last file is damaged rather than torn; the bytes before the damage are readable then.
  [[nodiscard]] Status open();

  [[nodiscard]] bool empty() const { return files_.empty(); }

  [[nodiscard]] const std::string& id() const { return id_; }

  [[nodiscard]] uint64_t begin() const { return empty() ? end_ : files_.front().begin; }

  [[nodiscard]] uint64_t end() const { return end_; }

  [[nodiscard]] uint64_t disk_bytes() const { return disk_bytes_; }

  // Returns the size of the files that begin at or after `offset`.
  [[nodiscard]] uint64_t disk_bytes_from(uint64_t offset) const;

  // Sizes new files so that removing one frees a small share of `total_bytes`.
  void size_files_for(uint64_t total_bytes);

  // Begins a file under this id. REQUIRES: empty() or offset == end().
  [[nodiscard]] Status start(std::string id, uint64_t offset);
  // After an error, end() tells how much was appended. REQUIRES: !empty().
  [[nodiscard]] Status append(std::string_view bytes, int64_t time_ms);
  [[nodiscard]] Status sync();

  // Removes the oldest files until the rest take at most `bytes_max`.
  [[nodiscard]] Status shrink_to(uint64_t bytes_max);
  // Removes the files that hold only bytes before `offset`, but never the last.
  [[nodiscard]] Status remove_before(uint64_t offset);
  // Removes all files with the prefix, whether or not they were opened.
  [[nodiscard]] Status clear();

  // Visits some bytes from `offset` on, frame by frame; at least one unless it fails.
  // Errors: not_found outside [begin(), end()), corrupt, io.
  using Visitor = std::function<void(std::string_view bytes, int64_t time_ms)>;
  [[nodiscard]] Status read(uint64_t offset, const Visitor& visit);

 private:
  struct Segment {
    uint64_t begin = 0;
    uint64_t size = 0;
    std::map<uint64_t, uint64_t> positions = {};  // in the file, of the frames at some offsets
  };

  [[nodiscard]] std::string path_of(uint64_t begin) const;
  [[nodiscard]] Status list();
  [[nodiscard]] Status find_end();
  [[nodiscard]] Status open_last();
  [[nodiscard]] Status remove_oldest();

  Disk& disk_;
  std::string directory_;
  std::string prefix_;
  std::deque<Segment> files_;
  std::string id_;
  uint64_t end_ = 0;
  uint64_t disk_bytes_ = 0;
  uint64_t file_bytes_ = kFileBytesMax;
  std::unique_ptr<File> last_;  // null until it is written
  uint64_t synced_ = 0;         // bytes of the last file
};

}  // namespace quoris::persistence
