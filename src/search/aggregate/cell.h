// Cell: one value of a row. It owns nothing; its bytes lie in a record, an entry or an arena.
//
// Packed, a cell is its kind's byte, followed for a number by 8 little-endian bytes, and for a
// string or a list by a varint length and the bytes. A list's bytes are packed cells, none of them
// a list.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::search {

struct Cell {
  // A reply leaves out a missing value, and shows a null.
  enum class Kind : uint8_t { missing, null, number, string, list };

  Kind kind = Kind::missing;
  double number = 0;
  std::string_view bytes{};

  [[nodiscard]] static Cell null() { return {.kind = Kind::null}; }

  [[nodiscard]] static Cell of(double value) { return {.kind = Kind::number, .number = value}; }

  [[nodiscard]] static Cell of(std::string_view text) {
    return {.kind = Kind::string, .bytes = text};
  }

  [[nodiscard]] static Cell truth(bool value) { return of(value ? 1.0 : 0.0); }

  [[nodiscard]] static Cell list(std::string_view packed) {
    return {.kind = Kind::list, .bytes = packed};
  }

  [[nodiscard]] bool has_value() const { return kind > Kind::null; }

  [[nodiscard]] bool is_true() const { return number != 0 || !bytes.empty(); }

  // Also parses a string.
  [[nodiscard]] std::optional<double> to_number() const;

  // Integers are printed in full, and fractions with 12 digits. Null and lists have no text.
  using Digits = std::array<char, 32>;
  [[nodiscard]] std::string_view to_text(Digits& digits) const;
};

using CellRow = std::vector<Cell>;

// Equal numbers have equal bytes: all NaNs are packed alike, and so are both zeros.
[[nodiscard]] size_t packed_cell_size(const Cell& cell);
char* pack_cell(char* out, const Cell& cell);
void append_cell(std::string& out, const Cell& cell);

// Removes the first cell from `bytes`. Returns false at their end, or if they are malformed.
[[nodiscard]] bool take_cell(std::string_view& bytes, Cell& cell);

// Appends bytes that sort as the cells do: numbers, then strings, then lists. Cells without a value
// come last in both directions. No key is the beginning of another.
void append_sort_key(std::string& out, const Cell& cell, bool is_descending);
void append_sort_key(std::string& out, uint64_t number);

}  // namespace quoris::search
