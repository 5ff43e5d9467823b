// Integers in as few bytes as they need: seven bits a byte, the lowest first, the top bit says that
// more follow. Signed ones zigzag: 0, -1, 1, -2 ... become 0, 1, 2, 3.
//
// Pure.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace quoris {

inline constexpr size_t kVarintMax = 10;

[[nodiscard]] constexpr uint64_t zigzag(int64_t value) noexcept {
  return (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
}

[[nodiscard]] constexpr int64_t unzigzag(uint64_t value) noexcept {
  return static_cast<int64_t>((value >> 1) ^ (~(value & 1) + 1));
}

[[nodiscard]] constexpr size_t varint_size(uint64_t value) noexcept {
  size_t size = 1;
  for (; value >= 0x80; value >>= 7) ++size;
  return size;
}

// Returns the end of what was written. REQUIRES: room for kVarintMax bytes.
inline char* put_varint(char* out, uint64_t value) noexcept {
  while (value >= 0x80) {
    *out++ = static_cast<char>(value | 0x80);
    value >>= 7;
  }
  *out++ = static_cast<char>(value);
  return out;
}

struct Varint {
  uint64_t value = 0;
  size_t size = 0;  // 0: the bytes hold no varint
};

// Decodes a varint of any length. It is not inlined, so that the callers' code stays small.
[[nodiscard, gnu::noinline]] inline Varint decode_varint(const char* at, const char* end) noexcept {
  const auto left = static_cast<size_t>(end - at);
  uint64_t word = 0;
  if (std::endian::native == std::endian::little && left >= sizeof(word)) {
    // Decode up to eight bytes at once: drop those after the last, then close the gaps in pairs.
    std::memcpy(&word, at, sizeof(word));
    if (const uint64_t ends = ~word & 0x8080808080808080; ends != 0) {
      word &= ends ^ (ends - 1);
      word = (word & 0x007F007F007F007F) | ((word & 0x7F007F007F007F00) >> 1);
      word = (word & 0x00003FFF00003FFF) | ((word & 0x3FFF00003FFF0000) >> 2);
      word = (word & 0x000000000FFFFFFF) | ((word & 0x0FFFFFFF00000000) >> 4);
      return {.value = word, .size = static_cast<size_t>(std::countr_zero(ends) + 1) / 8};
    }
  }
  uint64_t value = 0;
  for (size_t i = 0; i < left && i < kVarintMax; ++i) {
    const auto byte = static_cast<uint8_t>(at[i]);
    if (i == kVarintMax - 1 && byte > 1) break;
    value |= uint64_t{byte & 0x7FU} << (7 * i);
    if (byte < 0x80) return {.value = value, .size = i + 1};
  }
  return {};
}

// Moves `at` past the varint. Returns false if there is none, or if it is longer than 64 bits.
[[nodiscard, gnu::always_inline]] inline bool get_varint(const char*& at, const char* end,
                                                         uint64_t& value) noexcept {
  if (at != end && static_cast<uint8_t>(*at) < 0x80) {
    value = static_cast<uint8_t>(*at++);
    return true;
  }
  const Varint varint = decode_varint(at, end);
  value = varint.value;
  at += varint.size;
  return varint.size != 0;
}

}  // namespace quoris
