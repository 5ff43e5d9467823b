#include "base/log_line.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/append_format.h"
#include "base/json_writer.h"

namespace quoris {

namespace {

// Those of ASCII, and those of UTF-8, among which is another escape character.
bool is_control(std::string_view character) {
  constexpr char kDelete = 0x7f;
  const char c = character.front();
  if (character.size() == 1) return (c >= 0 && c < ' ') || c == kDelete;
  return c == '\xc2' && static_cast<unsigned char>(character[1]) < 0xa0;
}

}  // namespace

std::string in_one_line(std::string_view text) {
  std::string line;
  line.reserve(text.size());
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const std::string_view character = text.substr(0, std::max<size_t>(length, 1));
    text.remove_prefix(character.size());
    if (character == "\n") {
      line += "\\n";
    } else if (character == "\r") {
      line += "\\r";
    } else if (character == "\t" || (length > 0 && !is_control(character))) {
      line += character;
    } else {
      for (const char c : character) {
        append_format(line, "\\x{:02x}", static_cast<unsigned char>(c));
      }
    }
  }
  return line;
}

}  // namespace quoris
