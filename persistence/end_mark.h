// EndMark: quoris.written, in which a node notes how far its log is written.
//
// The log can't tell a write that a kill has torn, which nobody has acknowledged, from a file that
// has lost its end. The mark can, because it is set before a write is acknowledged. It is never
// fsynced, so after a reboot it can't show that the log is complete. Under `appendfsync always` it
// covers only fsynced writes, so a power cut never leaves it beyond a healthy log.
//
// The file holds three 64-bit numbers: its own origin, the log's end at the start of the run,
// and the written end. The second one exposes a later run of a release that keeps no mark.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "persistence/log_position.h"

namespace quoris::persistence {

inline constexpr std::string_view kEndMarkName = "quoris.written";

// How a recovered log compares with the mark of the run that wrote it.
enum class LogTail : uint8_t {
  unknown,    // that run has left no mark
  complete,   // the log has all that the run acknowledged
  shortened,  // the log ends before the mark
  copied,     // the directory is a copy, so both may be outdated
};

// Tells the mark's file from a copy, and one mount from the next. Zeros mean that it is unknown.
struct MarkIdentity {
  uint64_t file_id = 0;
  uint64_t origin = 0;
};

// Returns the range that the mark's run has written. Unlike EndMark::open(), it changes nothing.
[[nodiscard]] std::optional<LogRange> read_end_mark(Disk& disk, const std::string& directory);

class EndMark {
 public:
  // Maps the file, and creates it if necessary. After an error no mark is kept.
  [[nodiscard]] Status open(Disk& disk, const std::string& directory);

  [[nodiscard]] MarkIdentity identity() const;

  // Returns the origin that a clean stop records. It also differs after any later run, so it
  // exposes an old identity that was written back in place.
  [[nodiscard]] uint64_t origin_at_rest() const;

  // Returns true if the file itself names another origin than the present one.
  [[nodiscard]] bool names_other_origin() const;

  // `run` reaches from the log's end at the last start to its recovered end. REQUIRES: only the
  // process has ended since that start.
  [[nodiscard]] LogTail compare(LogRange run) const;

  // Returns true if that run has written more than was recovered. Valid after a reboot too.
  [[nodiscard]] bool is_beyond(LogRange run) const;

  // Replaces the mark with that of the current run.
  void begin(LogRange run);

  void advance(LogPosition written) {
    if (words_ != nullptr) words_->store(kEnd, raw(written));
  }

 private:
  friend std::optional<LogRange> read_end_mark(Disk& disk, const std::string& directory);

  static constexpr size_t kOrigin = 0;
  static constexpr size_t kBegin = 1;
  static constexpr size_t kEnd = 2;

  std::unique_ptr<MappedWords> words_;
};

}  // namespace quoris::persistence
