#include "base/key_slot.h"

#include <array>

namespace quoris::key_slot {

namespace {

constexpr size_t kBytesAtOnce = 4;

using CrcTables = std::array<std::array<uint16_t, 256>, kBytesAtOnce>;

// Table n has the CRC of each byte followed by n zero bytes ("slicing by four").
constexpr CrcTables make_crc_tables() {
  CrcTables tables{};
  for (uint32_t byte = 0; byte < tables[0].size(); ++byte) {
    uint32_t crc = byte << 8;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ ((crc & 0x8000U) != 0 ? 0x1021U : 0U);
      table[byte] = static_cast<uint16_t>(crc);
    }
  }
  return tables;
}

constexpr CrcTables kCrcTables = make_crc_tables();

}  // namespace

uint16_t crc16(std::string_view bytes) noexcept {
  const auto at = [&bytes](size_t i) { return uint32_t{static_cast<uint8_t>(bytes[i])}; };
  uint32_t crc = 0;
  for (; bytes.size() >= kBytesAtOnce; bytes.remove_prefix(kBytesAtOnce)) {
    crc = uint32_t{kCrcTables[3][(crc >> 8) ^ at(0)]} ^ kCrcTables[2][(crc & 0xFFU) ^ at(1)] ^
          kCrcTables[1][at(2)] ^ kCrcTables[0][at(3)];
  }
  for (size_t i = 0; i < bytes.size(); ++i) {
    crc = ((crc << 8) & 0xFFFFU) ^ kCrcTables[0][(crc >> 8) ^ at(i)];
  }
  return static_cast<uint16_t>(crc);
}

std::string_view hash_tag(std::string_view key) noexcept {
  const size_t open = key.find('{');
  if (open == std::string_view::npos) return key;
  const size_t close = key.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

Slot slot_of(std::string_view key) noexcept {
  static_assert((kSlots & (kSlots - 1)) == 0);
  return static_cast<Slot>(crc16(hash_tag(key)) & (kSlots - 1));
}

}  // namespace quoris::key_slot
