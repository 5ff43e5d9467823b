#include "search/aggregate/cell.h"

#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>

#include "base/text.h"
#include "base/varint.h"

namespace quoris::search {
namespace {

static_assert(std::endian::native == std::endian::little);

uint64_t canonical_bits(double number) {
  constexpr uint64_t kQuietNan = 0x7FF8'0000'0000'0000;
  if (std::isnan(number)) return kQuietNan;
  return number == 0 ? 0 : std::bit_cast<uint64_t>(number);
}

// Does not look into a list.
bool take_outer_cell(std::string_view& bytes, Cell& cell) {
  if (bytes.empty()) return false;
  const char* at = bytes.data();
  const char* const end = at + bytes.size();
  cell = {.kind = static_cast<Cell::Kind>(*at++)};
  if (cell.kind > Cell::Kind::list) return false;
  if (cell.kind == Cell::Kind::number) {
    if (bytes.size() <= sizeof cell.number) return false;
    std::memcpy(&cell.number, at, sizeof cell.number);
    at += sizeof cell.number;
  } else if (cell.has_value()) {
    uint64_t size = 0;
    if (!get_varint(at, end, size) || size > static_cast<uint64_t>(end - at)) return false;
    cell.bytes = {at, size};
    at += size;
  }
  bytes = {at, end};
  return true;
}

}  // namespace

std::optional<double> Cell::to_number() const {
  if (kind == Kind::number) return number;
  return kind == Kind::string ? parse_double(bytes) : std::nullopt;
}

std::string_view Cell::to_text(Digits& digits) const {
  constexpr int kPrecision = 12;
  if (kind != Kind::number) return kind == Kind::string ? bytes : "";
  if (std::isnan(number)) return "nan";
  char* const out = digits.data();
  if (std::abs(number) < 0x1p63 && number == std::trunc(number)) {
    return {out, format_int64(static_cast<int64_t>(number), out)};
  }
  return {
      out,
      std::to_chars(out, out + digits.size(), number, std::chars_format::general, kPrecision).ptr};
}

size_t packed_cell_size(const Cell& cell) {
  if (cell.kind == Cell::Kind::number) return 1 + sizeof cell.number;
  return cell.has_value() ? 1 + varint_size(cell.bytes.size()) + cell.bytes.size() : 1;
}

char* pack_cell(char* out, const Cell& cell) {
  *out++ = static_cast<char>(cell.kind);
  if (!cell.has_value()) return out;
  if (cell.kind == Cell::Kind::number) {
    const uint64_t bits = canonical_bits(cell.number);
    std::memcpy(out, &bits, sizeof bits);
    return out + sizeof bits;
  }
  out = put_varint(out, cell.bytes.size());
  return out + cell.bytes.copy(out, cell.bytes.size());
}

void append_cell(std::string& out, const Cell& cell) {
  const size_t size = out.size();
  out.resize(size + packed_cell_size(cell));
  pack_cell(out.data() + size, cell);
}

bool take_cell(std::string_view& bytes, Cell& cell) {
  if (!take_outer_cell(bytes, cell)) return false;
  if (cell.kind != Cell::Kind::list) return true;
  Cell item;
  for (std::string_view items = cell.bytes; !items.empty();) {
    if (!take_outer_cell(items, item) || item.kind == Cell::Kind::list) return false;
  }
  return true;
}

void append_sort_key(std::string& out, const Cell& cell, bool is_descending) {
  if (!cell.has_value()) {
    out += '\xFF';
    return;
  }
  const auto put = [&](char byte) { out += is_descending ? static_cast<char>(~byte) : byte; };
  put(static_cast<char>(cell.kind));
  if (cell.kind == Cell::Kind::number) {
    constexpr uint64_t kSign = uint64_t{1} << 63;
    const uint64_t bits = canonical_bits(cell.number);
    const uint64_t ascending = bits >= kSign ? ~bits : bits | kSign;
    append_sort_key(out, is_descending ? ~ascending : ascending);
    return;
  }
  if (cell.kind == Cell::Kind::list) {
    Cell item;
    for (std::string_view items = cell.bytes; take_cell(items, item);) {
      append_sort_key(out, item, is_descending);
    }
  } else {
    for (const char byte : cell.bytes) {
      put(byte);
      if (byte == '\0') put('\1');
    }
  }
  put('\0');
  put('\0');
}

void append_sort_key(std::string& out, uint64_t number) {
  const auto bytes = std::bit_cast<std::array<char, sizeof number>>(std::byteswap(number));
  out.append(bytes.data(), bytes.size());
}

}  // namespace quoris::search
