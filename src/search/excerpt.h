// How an error repeats a client's text.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quoris::search {

// Returns the beginning of the text, on one line.
[[nodiscard]] inline std::string excerpt(std::string_view text) {
  constexpr size_t kExcerptBytesMax = 128;
  std::string line(text.substr(0, kExcerptBytesMax));
  for (char& c : line) {
    if (static_cast<unsigned char>(c) < ' ') c = ' ';
  }
  return line;
}

}  // namespace quoris::search
