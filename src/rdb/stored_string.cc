#include "rdb/stored_string.h"

#include <cstddef>
#include <string>

#include "rdb/byte_reader.h"

namespace quoris::rdb {

// LZF has runs of literal bytes, and references to the last 8 KiB of the output.
bool StoredString::for_each_piece(const std::function<void(std::string_view)>& visit) const {
  constexpr uint8_t kLiteralsMax = 32;
  constexpr size_t kWindowBytes = 8 << 10;
  constexpr size_t kOutputBytes = 64 << 10;
  if (!is_compressed) {
    visit(bytes);
    return true;
  }
  ByteReader reader(bytes);
  std::string out;
  uint64_t left = size;
  while (!reader.at_end() && out.size() <= left) {
    if (out.size() >= kOutputBytes + kWindowBytes) {
      visit(std::string_view(out).substr(0, kOutputBytes));
      out.erase(0, kOutputBytes);
      left -= kOutputBytes;
    }
    const uint8_t control = reader.byte();
    if (control < kLiteralsMax) {
      out += reader.take(control + uint64_t{1});
      continue;
    }
    size_t length = control >> 5;
    if (length == 7) length += reader.byte();
    length += 2;
    const size_t back = ((control & 0x1FU) << 8 | reader.byte()) + size_t{1};
    if (!reader.is_good() || back > out.size()) return false;
    // A reference may reach into its own output, so each copy takes what is there.
    const size_t from = out.size() - back;
    for (const size_t end = out.size() + length; out.size() < end;) {
      out.append(out, from, end - out.size());
    }
  }
  if (!reader.is_good() || out.size() != left) return false;
  visit(out);
  return true;
}

}  // namespace quoris::rdb
