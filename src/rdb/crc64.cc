#include "rdb/crc64.h"

#include <array>
#include <bit>
#include <cstring>

namespace quoris::rdb {

namespace {

constexpr size_t kAtOnce = 16;

// kTables[n][byte]: what a byte does to the sum once n more bytes have followed.
using Tables = std::array<std::array<uint64_t, 256>, kAtOnce>;

constexpr Tables make_tables() {
  constexpr uint64_t kPolynomial = 0x95ac9329ac4bc9b5;  // its bits in reverse
  Tables tables{};
  for (uint64_t byte = 0; byte < 256; ++byte) {
    uint64_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc & 1) != 0 ? crc >> 1 ^ kPolynomial : crc >> 1;
    tables[0][byte] = crc;
  }
  for (size_t n = 1; n < kAtOnce; ++n) {
    for (size_t byte = 0; byte < 256; ++byte) {
      const uint64_t before = tables[n - 1][byte];
      tables[n][byte] = tables[0][before & 0xFF] ^ before >> 8;
    }
  }
  return tables;
}

constexpr Tables kTables = make_tables();

}  // namespace

uint64_t crc64(std::string_view bytes, uint64_t crc) {
  static_assert(std::endian::native == std::endian::little);
  for (; bytes.size() >= kAtOnce; bytes.remove_prefix(kAtOnce)) {
    std::array<uint64_t, 2> words{};
    std::memcpy(words.data(), bytes.data(), kAtOnce);
    // Only the first word depends on the sum so far.
    const uint64_t first = words[0] ^ crc;
    uint64_t of_first = 0;
    uint64_t of_second = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < 8; ++i) {
      of_first ^= kTables[15 - i][first >> (8 * i) & 0xFF];
      of_second ^= kTables[7 - i][words[1] >> (8 * i) & 0xFF];
    }
    crc = of_first ^ of_second;
  }
  for (const char byte : bytes)
    crc = kTables[0][(crc ^ static_cast<uint8_t>(byte)) & 0xFF] ^ crc >> 8;
  return crc;
}

}  // namespace quoris::rdb
