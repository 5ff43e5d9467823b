#include "rdb/compact_blocks.h"

#include <optional>

#include "rdb/byte_reader.h"
#include "store/collections/listpack_size.h"

namespace quoris::rdb {

namespace {

using store::StringView;

constexpr uint8_t kEnd = 0xFF;

StringView integer(int64_t value) { return {.is_integer = true, .integer = value, .bytes = {}}; }

StringView text(std::string_view bytes) { return {.bytes = bytes}; }

// A number of three bytes with its sign.
int64_t little_24(ByteReader& reader) {
  const auto low = reader.little<uint16_t>();
  const auto high = static_cast<int8_t>(reader.byte());
  return int64_t{high} * 0x10000 + low;
}

// Behind the entry's first byte. Nothing: there is no such kind.
std::optional<StringView> ziplist_entry(uint8_t kind, ByteReader& reader) {
  if (kind < 0x40) return text(reader.take(kind));
  if (kind < 0x80) return text(reader.take((kind & 0x3FU) << 8 | reader.byte()));
  switch (kind) {
    case 0x80:
      return text(reader.take(reader.big(4)));
    case 0xC0:
      return integer(reader.little<int16_t>());
    case 0xD0:
      return integer(reader.little<int32_t>());
    case 0xE0:
      return integer(reader.little<int64_t>());
    case 0xF0:
      return integer(little_24(reader));
    case 0xFE:
      return integer(static_cast<int8_t>(reader.byte()));
    default:
      if (kind > 0xF0 && kind <= 0xFD) return integer((kind & 0x0F) - 1);
      return std::nullopt;
  }
}

std::optional<StringView> listpack_entry(uint8_t kind, ByteReader& reader) {
  if (kind < 0x80) return integer(kind);
  if (kind < 0xC0) return text(reader.take(kind & 0x3F));
  if (kind < 0xE0) {
    const int64_t bits = (kind & 0x1F) << 8 | reader.byte();
    constexpr int64_t kSign = 0x1000;
    return integer(bits >= kSign ? bits - 2 * kSign : bits);
  }
  if (kind < 0xF0) return text(reader.take((kind & 0x0FU) << 8 | reader.byte()));
  switch (kind) {
    case 0xF0:
      return text(reader.take(reader.little<uint32_t>()));
    case 0xF1:
      return integer(reader.little<int16_t>());
    case 0xF2:
      return integer(little_24(reader));
    case 0xF3:
      return integer(reader.little<int32_t>());
    case 0xF4:
      return integer(reader.little<int64_t>());
    default:
      return std::nullopt;
  }
}

}  // namespace

bool visit_ziplist(std::string_view block, const VisitElement& visit) {
  constexpr size_t kHeader = 10;
  constexpr uint8_t kLongBefore = 0xFE;
  ByteReader reader(block);
  reader.take(kHeader);
  while (reader.is_good()) {
    const uint8_t before = reader.byte();
    if (before == kEnd) return reader.is_good() && reader.at_end();
    if (before == kLongBefore) reader.take(4);
    const auto element = ziplist_entry(reader.byte(), reader);
    if (!element || !reader.is_good()) return false;
    visit(*element);
  }
  return false;
}

bool visit_listpack(std::string_view block, const VisitElement& visit) {
  constexpr size_t kHeader = 6;
  ByteReader reader(block);
  reader.take(kHeader);
  while (reader.is_good()) {
    const size_t before = reader.rest().size();
    const uint8_t kind = reader.byte();
    if (kind == kEnd) return reader.is_good() && reader.at_end();
    const auto element = listpack_entry(kind, reader);
    if (!element || !reader.is_good()) return false;
    const size_t size = before - reader.rest().size();
    const bool is_short = store::has_two_back_lengths(size) && !reader.rest().starts_with('\0');
    reader.take(store::listpack_back_length(size) - size_t{is_short});
    if (!reader.is_good()) return false;
    visit(*element);
  }
  return false;
}

bool visit_intset(std::string_view block, const VisitElement& visit) {
  ByteReader reader(block);
  const auto width = reader.little<uint32_t>();
  const auto count = reader.little<uint32_t>();
  if (width != 2 && width != 4 && width != 8) return false;
  if (reader.rest().size() != uint64_t{width} * count) return false;
  for (uint32_t i = 0; i < count; ++i) {
    if (width == 2) {
      visit(integer(reader.little<int16_t>()));
    } else if (width == 4) {
      visit(integer(reader.little<int32_t>()));
    } else {
      visit(integer(reader.little<int64_t>()));
    }
  }
  return reader.is_good();
}

bool visit_zipmap(std::string_view block, const VisitElement& visit) {
  constexpr uint8_t kLong = 0xFE;
  ByteReader reader(block);
  reader.byte();  // how many there are, if there are few
  for (bool is_value = false; reader.is_good(); is_value = !is_value) {
    const uint8_t first = reader.byte();
    if (first == kEnd) return reader.is_good() && reader.at_end() && !is_value;
    const uint32_t size = first == kLong ? reader.little<uint32_t>() : first;
    const uint8_t unused = is_value ? reader.byte() : uint8_t{0};
    const std::string_view bytes = reader.take(size);
    reader.take(unused);
    if (!reader.is_good()) return false;
    visit(text(bytes));
  }
  return false;
}

}  // namespace quoris::rdb
