// Text files as editors save them: the line syntax that config files and ACL files share. Pure.
#pragma once

#include <string_view>
#include <vector>

namespace quoris::text_file {

inline constexpr std::string_view kSpace = " \t\r\n\v\f";
inline constexpr std::string_view kUtf16Problem = "this file is UTF-16 text; save it as UTF-8";

// Detects a UTF-16 byte order mark, or the zero byte beside the first letter.
[[nodiscard]] bool is_utf16(std::string_view text);

// Splits at LF, or at CR if the text has no LF. Drops a UTF-8 byte order mark and the white space
// around each line. Empty lines stay, so that an index gives the line number.
[[nodiscard]] std::vector<std::string_view> lines(std::string_view text);

// `line` is one of lines().
[[nodiscard]] inline bool is_blank_or_comment(std::string_view line) {
  return line.empty() || line.front() == '#';
}

}  // namespace quoris::text_file
