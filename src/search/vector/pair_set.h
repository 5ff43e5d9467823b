// PairSet: an ordered set of pairs of integers, which also serves as a compact multimap.
//
// The pairs lie in short sorted blocks, so no call moves many of them, and memory follows the size.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

namespace quoris::search {

class PairSet {
 public:
  struct Pair {
    uint64_t key = 0;
    uint64_t value = 0;

    auto operator<=>(const Pair&) const = default;
  };

  // The cost of one call.
  static constexpr size_t kSteps = 15;

  // Returns false if the pair was there already.
  bool insert(Pair pair);
  void erase(Pair pair);

  // Returns the first few pairs at or after `pair`, valid until the next change. Empty at the end.
  [[nodiscard]] std::span<const Pair> from(Pair pair) const;
  // Returns the key's lowest value that is at least `value_min`.
  [[nodiscard]] std::optional<uint64_t> find(uint64_t key, uint64_t value_min = 0) const;

  // REQUIRES: !empty().
  [[nodiscard]] Pair front() const { return blocks_.begin()->second.front(); }

  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] bool empty() const { return size_ == 0; }

  [[nodiscard]] size_t memory() const;

 private:
  // A block's key is at least its last pair, and less than the pairs of the next block.
  std::map<Pair, std::vector<Pair>> blocks_;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace quoris::search
