// The functions of expressions: mathematics, strings, distances, and dates in UTC.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "search/aggregate/row_context.h"

namespace quoris::search {

struct RowFunction {
  std::string_view name;
  size_t arguments_min;
  size_t arguments_max;
  Cell (*call)(std::span<const Cell> arguments, RowContext& context);
};

// Ignores case. Returns null for an unknown name.
[[nodiscard]] const RowFunction* find_row_function(std::string_view name);

// Fails the context unless the cell is a number, or a string that holds one.
[[nodiscard]] double require_number(const Cell& cell, RowContext& context);

}  // namespace quoris::search
