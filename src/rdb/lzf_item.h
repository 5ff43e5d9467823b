// One step of LZF decompression. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "rdb/byte_reader.h"

namespace quoris::rdb {

inline constexpr uint64_t kLzfItemMax = 33;
// A back reference reaches at most this far.
inline constexpr size_t kLzfWindow = 8'192;

// Appends the next literal run or back reference. Returns false if it is damaged.
[[nodiscard]] inline bool expand_lzf_item(ByteReader& reader, std::string& out) {
  const uint8_t control = reader.byte();
  size_t length = control >> 5;
  if (length == 0) {
    out += reader.take(control + uint64_t{1});
    return reader.is_good();
  }
  if (length == 7) length += reader.byte();
  const size_t back = ((control & 0x1FU) << 8 | reader.byte()) + size_t{1};
  if (!reader.is_good() || back > out.size()) return false;
  // The run may overlap its source, and then takes several copies.
  const size_t from = out.size() - back;
  for (const size_t end = out.size() + length + 2; out.size() < end;) {
    out.append(out, from, end - out.size());
  }
  return true;
}

}  // namespace quoris::rdb
