// KeyNumbering: numbers distinct byte strings from 0, in the order of their first appearance.
//
// It consists of many hash tables that grow one by one, so that no insertion takes long.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "base/hash.h"
#include "search/aggregate/row_context.h"

namespace quoris::search {

class KeyNumbering {
 public:
  KeyNumbering(HashSecret secret, MemoryAccount* memory)
      : secret_(secret), bytes_(memory), charge_(memory) {}

  // A new key gets the number size(). The result means nothing if the context has failed.
  [[nodiscard]] size_t number(std::string_view key, RowContext& context);

  [[nodiscard]] std::string_view key(size_t number) const { return keys_[number]; }

  [[nodiscard]] size_t size() const { return keys_.size(); }

 private:
  struct Bucket {
    uint32_t hash = 0;
    uint32_t number_plus_one = 0;  // 0: empty
  };

  struct Table {
    std::vector<Bucket> buckets{};
    size_t size = 0;
  };

  [[nodiscard]] bool grow(Table& table, RowContext& context);

  HashSecret secret_;
  std::vector<Table> tables_;
  std::deque<std::string_view> keys_;
  RowArena bytes_;
  MemoryCharge charge_;
};

}  // namespace quoris::search
