#include "rdb/crc64.h"

#include <array>
#include <bit>
#include <cstring>

#if defined(__x86_64__)
#include <wmmintrin.h>
#endif

namespace quoris::rdb {

namespace {

constexpr size_t kAtOnce = 16;
constexpr uint64_t kPolynomial = 0x95ac9329ac4bc9b5;  // its bits in reverse

// kTables[n][byte]: what a byte does to the sum once n more bytes have followed.
using Tables = std::array<std::array<uint64_t, 256>, kAtOnce>;

constexpr Tables make_tables() {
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

uint64_t crc_by_tables(std::string_view bytes, uint64_t crc) {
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

#if defined(__x86_64__)

// Four independent lanes of 16 bytes hide the latency of the multiplication.
constexpr size_t kLanes = 4;
constexpr size_t kFoldedBytes = kLanes * sizeof(__m128i);

// Returns x to this power, modulo the polynomial.
constexpr int64_t power_of_x(size_t exponent) {
  uint64_t power = uint64_t{1} << 63;
  for (; exponent > 0; --exponent) power = (power & 1) != 0 ? power >> 1 ^ kPolynomial : power >> 1;
  return static_cast<int64_t>(power);
}

// Folds the bytes into kFoldedBytes with the same checksum, by carry-less multiplication.
// REQUIRES: at least kFoldedBytes.
[[gnu::target("pclmul")]] uint64_t crc_by_folding(std::string_view bytes, uint64_t crc) {
  // With reversed bits, a product is shifted by one. The exponents make up for that.
  constexpr int64_t kForFirstHalf = power_of_x(8 * kFoldedBytes + 63);
  constexpr int64_t kForSecondHalf = power_of_x(8 * kFoldedBytes - 1);
  const __m128i factors = _mm_set_epi64x(kForSecondHalf, kForFirstHalf);
  __m128i lanes[kLanes];
  std::memcpy(lanes, bytes.data(), kFoldedBytes);
  lanes[0] ^= _mm_set_epi64x(0, static_cast<int64_t>(crc));
  for (bytes.remove_prefix(kFoldedBytes); bytes.size() >= kFoldedBytes;
       bytes.remove_prefix(kFoldedBytes)) {
#pragma GCC unroll 4
    for (size_t i = 0; i < kLanes; ++i) {
      __m128i next{};
      std::memcpy(&next, bytes.data() + i * sizeof next, sizeof next);
      lanes[i] = next ^ _mm_clmulepi64_si128(lanes[i], factors, 0x00) ^
                 _mm_clmulepi64_si128(lanes[i], factors, 0x11);
    }
  }
  std::array<char, kFoldedBytes> folded{};
  std::memcpy(folded.data(), lanes, kFoldedBytes);
  return crc_by_tables(bytes, crc_by_tables({folded.data(), folded.size()}, 0));
}

#endif

}  // namespace

uint64_t crc64(std::string_view bytes, uint64_t crc) {
#if defined(__x86_64__)
  if (bytes.size() >= 2 * kFoldedBytes && __builtin_cpu_supports("pclmul") != 0) {
    return crc_by_folding(bytes, crc);
  }
#endif
  return crc_by_tables(bytes, crc);
}

}  // namespace quoris::rdb
