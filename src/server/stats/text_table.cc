#include "server/stats/text_table.h"

#include <algorithm>

namespace quoris::server {

namespace {

// A name or a host is what a peer said it is; a reply's line must bear it.
std::string printable(std::string word) {
  std::ranges::replace_if(
      word, [](char c) { return c < ' ' || c == '\x7F'; }, '?');
  return word;
}

}  // namespace

std::vector<std::string> align_columns(const std::vector<std::vector<std::string>>& rows,
                                       size_t texts) {
  constexpr size_t kGap = 2;
  std::vector<size_t> widths;
  for (const std::vector<std::string>& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::vector<std::string> lines;
  for (const std::vector<std::string>& row : rows) {
    std::string& line = lines.emplace_back();
    for (size_t i = 0; i < row.size(); ++i) {
      const bool at_right = i >= texts;
      const std::string space(widths[i] - row[i].size(), ' ');
      if (at_right) line += space;
      line += printable(row[i]);
      if (i + 1 == row.size()) break;
      if (!at_right) line += space;
      line.append(kGap, ' ');
    }
  }
  return lines;
}

void write_lines(resp::ReplyWriter& reply, const std::vector<std::string>& lines) {
  reply.array(lines.size());
  for (const std::string& line : lines) reply.simple(line);
}

}  // namespace quoris::server
