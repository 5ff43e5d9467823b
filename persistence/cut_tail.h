// What a start cut off the log stays beside it, in files of its own.
//
// Bytes past what is known to be fsynced count as a torn tail if the machine has started anew
// since. That is told by its boot id, which some containers are given anew each time: then good
// batches may stand behind a bad frame. So nothing that is cut is thrown away at once.
//
//   cut-<position>-<n>.qlog   a segment (persistence/segment.h) with all that stood from there on
//
// A node never reads them. Limit: kCutFilesMax, then the oldest goes. They also expire.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "persistence/log_files.h"

namespace quoris::persistence {

// More: more room for what is hardly ever wanted. A machine that often loses its power brings one
// each time.
inline constexpr size_t kCutFilesMax = 8;

struct CutFile {
  LogPosition begin{0};
  uint64_t number = 0;  // counts those that were cut at one position

  auto operator<=>(const CutFile&) const = default;
};

[[nodiscard]] std::string cut_name(const CutFile& file);

// Nothing if it is no such file's name.
[[nodiscard]] std::optional<CutFile> parse_cut_name(std::string_view name);

// The files that are there, the oldest first.
[[nodiscard]] Result<std::vector<CutFile>> find_cut_files(Disk& disk, const std::string& directory);

// Copies all that stands at or past `end`; it is durable afterwards. Returns the file's name, which
// is empty if there was nothing but heads of segments.
[[nodiscard]] Result<std::string> keep_cut(Disk& disk, const LogFiles& files, LogPosition end);

}  // namespace quoris::persistence
