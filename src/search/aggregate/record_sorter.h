// RecordSorter: sorts records by their keys without one long step. It sorts short runs as they
// fill, and merges them as records are taken.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "search/aggregate/row_context.h"

namespace quoris::search {

class RecordSorter {
 public:
  // Only the first `wanted` records will be taken.
  RecordSorter(size_t wanted, MemoryAccount* memory) : wanted_(wanted), charge_(memory) {}

  // Returns false if a record with this key can't be among the wanted ones.
  [[nodiscard]] bool wants(std::string_view key) const {
    return wanted_ > 0 && (!cutoff_ || key < *cutoff_);
  }

  // The record comes from take_record(), and its bytes outlive the sorter.
  void add(const RowRecord& record, RowContext& context);

  // Returns the cells of the next record. No add() follows.
  [[nodiscard]] std::optional<std::string_view> take(RowContext& context);

 private:
  struct Item {
    uint64_t prefix = 0;  // the key's first bytes, which decide most comparisons
    const char* bytes = nullptr;
    uint32_t key_size = 0;
    uint32_t cells_size = 0;

    [[nodiscard]] std::string_view key() const { return {bytes, key_size}; }

    [[nodiscard]] bool follows(const Item& other) const {
      return prefix != other.prefix ? prefix > other.prefix : key() > other.key();
    }
  };

  using Run = std::vector<Item>;  // its first record is at the back

  struct RunFollows {
    bool operator()(const Run& a, const Run& b) const { return a.back().follows(b.back()); }
  };

  void close_run(RowContext& context);

  size_t wanted_;
  std::optional<std::string_view> cutoff_;
  Run open_;
  size_t open_key_bytes_ = 0;
  std::vector<Run> runs_;  // a heap
  MemoryCharge charge_;
};

}  // namespace quoris::search
