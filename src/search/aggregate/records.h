// Rows at rest: packed records in large blocks, so that a million are cheap to send and to free.
//
// A record is a byte (1, or 0 once it is cancelled), the varint lengths of its sort key and of its
// packed cells, and then both. No record spans two blocks.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/aggregate/cell.h"
#include "search/memory_account.h"

namespace quoris::search {

// Bytes that never move, and count against a MemoryAccount.
class RowArena {
 public:
  explicit RowArena(MemoryAccount* memory) : charge_(memory) {}

  // Returns null if the memory is refused.
  [[nodiscard]] char* allocate(size_t size);
  void clear();

  // The arena is of no use after either.
  [[nodiscard]] std::vector<std::string> take_blocks() { return std::move(blocks_); }

  [[nodiscard]] MemoryCharge take_charge() { return std::move(charge_); }

 private:
  std::vector<std::string> blocks_;
  MemoryCharge charge_;
};

struct RowRecord {
  bool is_live = true;
  std::string_view key{};
  std::string_view cells{};
};

// Returns the record's bytes, which are empty if the memory is refused.
[[nodiscard]] std::span<char> add_record(RowArena& arena, std::string_view key,
                                         std::span<const Cell> cells);

inline void cancel_record(char* record) { *record = 0; }

// Removes the first record from `bytes`. Returns false at their end, or if they are malformed.
[[nodiscard]] bool take_record(std::string_view& bytes, RowRecord& record);

// REQUIRES: add_record() has packed these cells in this process.
void unpack_row(std::string_view cells, CellRow& row);

}  // namespace quoris::search
