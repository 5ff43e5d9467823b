// Segments: the files of the log.
//
// A file holds frames from one position of the log on; it is named by it. Before them stand 64
// bytes: the magic, a frame of type segment_head (at position 0) with
//   4  format version
//   4  salt: the segment's own random number, which seeds the checksums of its frames; 0 in
//      version 1
//   8  position of the first frame
//   8  position known to be fsynced when the file was begun
//   8  sequence: grows with every file that is begun
//   8  zero
// The log is what the files say in the order of their sequence: one that begins before the end of
// those begun earlier takes the place of all they hold from there on. That is how bytes are
// written again after a failed fsync, whatever became of the first copy.
//
// A file may end in zeros that were written ahead of the frames (persistence/spare_segment.h). They
// are no part of the log.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "persistence/frame.h"
#include "store/data_format.h"

namespace quoris::persistence {

// The version of segments; before 0.7.0 it was 1. A file with a higher one is refused.
inline constexpr auto kFormatVersion = static_cast<uint32_t>(store::DataFormat::durable_log);

inline constexpr std::string_view kSegmentMagic = "QUORISLG";
inline constexpr size_t kSegmentHeadSize = 64;

struct SegmentHead {
  LogPosition begin{0};
  LogPosition synced{0};
  uint64_t sequence = 0;
  uint32_t salt = 0;
};

// Returns a salt for a new segment, which is neither 0 nor kAnySalt.
[[nodiscard]] constexpr uint32_t make_salt(uint64_t random) {
  return static_cast<uint32_t>(1 + random % (kAnySalt - 1));
}

[[nodiscard]] std::array<char, kSegmentHeadSize> encode_segment_head(const SegmentHead& head);

[[nodiscard]] Status write_segment_head(File& file, const SegmentHead& head);

// Errors: corrupt; unsupported if a later version wrote it.
[[nodiscard]] Result<SegmentHead> decode_segment_head(std::string_view bytes);

// Whether a power cut while the file was begun explains these bytes, its first ones, which are no
// good head: the beginning of one for `begin`, with nothing or zeros behind.
[[nodiscard]] bool is_unfinished_head(std::string_view bytes, LogPosition begin);

// "log-00000000000000001234.qlog"
[[nodiscard]] std::string segment_name(LogPosition begin);

// Nothing if it is no segment's name.
[[nodiscard]] std::optional<LogPosition> parse_segment_name(std::string_view name);

// Offset of a position in the segment's file. REQUIRES: begin <= position.
[[nodiscard]] constexpr uint64_t segment_offset(LogPosition begin, LogPosition position) {
  return kSegmentHeadSize + distance(begin, position);
}

// Under these names files are prepared; they are leftovers when nobody runs.
inline constexpr std::string_view kTemporarySuffix = ".tmp";
inline constexpr std::string_view kNextSegmentName = "log-next.tmp";
inline constexpr std::string_view kRewrittenSegmentName = "log-rewritten.tmp";
inline constexpr std::string_view kCutSegmentName = "log-cut.tmp";

}  // namespace quoris::persistence
