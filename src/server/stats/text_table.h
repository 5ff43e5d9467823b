// Tables of text, as replies for people show them.
#pragma once

#include <string>
#include <vector>

#include "resp/reply_writer.h"

namespace quoris::server {

// Rows of equally many words, the heads first. Every column is as wide as its widest word; the
// first `texts` of them begin at the left, those behind, numbers, end at the right. What can't
// stand in a line of a reply is shown as '?'.
[[nodiscard]] std::vector<std::string> align_columns(
    const std::vector<std::vector<std::string>>& rows, size_t texts);

void write_lines(resp::ReplyWriter& reply, const std::vector<std::string>& lines);

}  // namespace quoris::server
