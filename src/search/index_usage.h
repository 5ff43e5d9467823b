// IndexUsage: how the clients of one node use an index, for FT.INFO.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>

#include "search/limits.h"

namespace quoris::search {

struct IndexUsage {
  uint64_t queries = 0;
  std::bitset<kDialectMax + 1> dialects{};
};

struct CursorCounts {
  size_t of_node = 0;
  size_t of_index = 0;
};

}  // namespace quoris::search
