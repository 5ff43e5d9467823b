// CellScan: visits each item that a hash table had at one moment exactly once, while it changes.
//
// The range of hashes is divided into cells of a few items. The scan goes through the cells in
// order. Before an item is added, changed or removed, its cell is visited out of turn, and one bit
// records that. So the memory depends on the table's first size, and not on the number of writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/tally.h"
#include "rdb/snapshot/spool.h"
#include "store/keyspace/dictionary.h"

namespace quoris::rdb {

// The positions (store::Dictionary::scan) from `begin` to before `end`.
struct PositionRange {
  uint64_t begin = 0;
  uint64_t end = 0;

  [[nodiscard]] static uint64_t position_of(uint64_t hash) {
    return hash >> (64 - store::Dictionary::kPositionBits);
  }

  template <class Table, class HashOf, class Visit>
  void for_each(Table& table, const HashOf& hash_of, const Visit& visit) const {
    const auto visit_if_inside = [&](const auto& item) {
      const uint64_t position = position_of(hash_of(item));
      if (position >= begin && position < end) visit(item);
    };
    for (uint64_t cursor = begin; cursor < end;) {
      cursor = table.scan(cursor, 1, std::cref(visit_if_inside));
      if (cursor == 0) break;
    }
  }
};

class CellScan {
 public:
  // `bytes` is the memory of all items together.
  CellScan(size_t items, size_t bytes, Spool& spool);

  [[nodiscard]] bool is_done() const { return next_ == cells_; }

  // Returns true if an item with this hash is still to be visited.
  [[nodiscard]] bool is_pending(uint64_t hash) const;

  // The caller must visit the range that one of these returns. It may be empty.
  // The next cells in order, which hold at most about a piece.
  [[nodiscard]] PositionRange advance();
  // The cell of an item that is about to change.
  [[nodiscard]] PositionRange claim(uint64_t hash);

 private:
  [[nodiscard]] bool is_claimed(uint64_t cell) const { return !claimed_.empty() && claimed_[cell]; }

  uint64_t cells_ = 1;  // a power of two
  uint64_t cells_per_step_ = 1;
  unsigned shift_ = 0;  // from a cell to its first position
  uint64_t next_ = 0;
  std::vector<bool> claimed_;  // empty before the first claim
  Tally memory_;
};

}  // namespace quoris::rdb
