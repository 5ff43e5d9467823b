#include "rdb/stored_string.h"

#include <cstddef>
#include <string>

#include "rdb/byte_reader.h"
#include "rdb/lzf_item.h"

namespace quoris::rdb {

// LZF has runs of literal bytes, and references to the last 8 KiB of the output.
bool StoredString::for_each_piece(const std::function<void(std::string_view)>& visit) const {
  constexpr size_t kOutputBytes = 64 << 10;
  if (!is_compressed) {
    visit(bytes);
    return true;
  }
  ByteReader reader(bytes);
  std::string out;
  uint64_t left = size;
  while (!reader.at_end() && out.size() <= left) {
    if (out.size() >= kOutputBytes + kLzfWindow) {
      visit(std::string_view(out).substr(0, kOutputBytes));
      out.erase(0, kOutputBytes);
      left -= kOutputBytes;
    }
    if (!expand_lzf_item(reader, out)) return false;
  }
  if (!reader.is_good() || out.size() != left) return false;
  visit(out);
  return true;
}

}  // namespace quoris::rdb
