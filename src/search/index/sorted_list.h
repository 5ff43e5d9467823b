// SortedList: a B+ tree of two levels, whose order the caller defines with each search.
//
// A change moves at most one leaf's items. About one change in a hundred also shifts the list of
// leaves, which has about 250 KB for a million items. Nothing is ever rehashed or rebuilt.
// Invariant: no leaf is empty. A change invalidates all positions.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <iterator>
#include <utility>
#include <vector>

#include "search/index/footprint.h"

namespace quoris::search {

struct ListPosition {
  size_t leaf = 0;
  size_t item = 0;

  auto operator<=>(const ListPosition&) const = default;
};

template <class T>
class SortedList {
 public:
  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] bool empty() const { return size_ == 0; }

  // Does not include what the items own.
  [[nodiscard]] size_t memory() const { return memory_; }

  [[nodiscard]] ListPosition end() const { return {leaves_.size(), 0}; }

  [[nodiscard]] bool is_end(ListPosition at) const { return at.leaf == leaves_.size(); }

  [[nodiscard]] const T& operator[](ListPosition at) const { return leaves_[at.leaf][at.item]; }

  [[nodiscard]] T& operator[](ListPosition at) { return leaves_[at.leaf][at.item]; }

  [[nodiscard]] ListPosition next(ListPosition at) const {
    return ++at.item < leaves_[at.leaf].size() ? at : ListPosition{at.leaf + 1, 0};
  }

  // REQUIRES: the list is not empty.
  [[nodiscard]] ListPosition last() const {
    return {leaves_.size() - 1, leaves_.back().size() - 1};
  }

  // Returns the position of the first item for which `is_before` is false.
  template <class IsBefore>
  [[nodiscard]] ListPosition lower_bound(const IsBefore& is_before) const {
    const auto leaf = std::partition_point(leaves_.begin(), leaves_.end(),
                                           [&](const Leaf& one) { return is_before(one.back()); });
    if (leaf == leaves_.end()) return end();
    const auto item = std::partition_point(leaf->begin(), leaf->end(), is_before);
    return {static_cast<size_t>(leaf - leaves_.begin()), static_cast<size_t>(item - leaf->begin())};
  }

  // Assumes that the leaves between the two have the average size. A result of 0 is exact.
  [[nodiscard]] size_t estimate_distance(ListPosition from, ListPosition to) const {
    if (to <= from) return 0;
    if (from.leaf == to.leaf) return to.item - from.item;
    const size_t between = (to.leaf - from.leaf - 1) * size_ / leaves_.size();
    return leaves_[from.leaf].size() - from.item + between + to.item;
  }

  void insert(ListPosition at, T item) {
    ++size_;
    if (is_end(at)) {
      // Ascending inserts leave full leaves behind.
      if (leaves_.empty() || leaves_.back().size() == kLeafMax) add_leaf(leaves_.size());
      at = {leaves_.size() - 1, leaves_.back().size()};
    }
    footprint::insert(leaves_[at.leaf], at.item, std::move(item), memory_);
    if (leaves_[at.leaf].size() <= kLeafMax) return;
    add_leaf(at.leaf + 1);
    move_items(leaves_[at.leaf], kLeafMax / 2, leaves_[at.leaf + 1]);
  }

  void erase(ListPosition at) {
    --size_;
    footprint::erase(leaves_[at.leaf], at.item, 1, memory_);
    if (leaves_[at.leaf].empty()) return footprint::erase(leaves_, at.leaf, 1, memory_);
    if (at.leaf + 1 < leaves_.size()) merge_if_small(at.leaf);
    if (at.leaf > 0) merge_if_small(at.leaf - 1);
  }

  // Frees the last leaf, and returns the number of its items. REQUIRES: the list is not empty.
  size_t drop_leaf() {
    const size_t count = leaves_.back().size();
    size_ -= count;
    footprint::erase(leaves_.back(), 0, count, memory_);
    footprint::erase(leaves_, leaves_.size() - 1, 1, memory_);
    return count;
  }

 private:
  using Leaf = std::vector<T>;

  static constexpr size_t kLeafMax = 128;

  void add_leaf(size_t at) { footprint::insert(leaves_, at, Leaf(), memory_); }

  void move_items(Leaf& from, size_t first, Leaf& to) {
    const size_t count = from.size() - first;
    footprint::reallocate(to, to.size() + count, memory_);
    std::move(from.begin() + static_cast<ptrdiff_t>(first), from.end(), std::back_inserter(to));
    footprint::erase(from, first, count, memory_);
  }

  void merge_if_small(size_t left) {
    if (leaves_[left].size() + leaves_[left + 1].size() > kLeafMax * 3 / 4) return;
    move_items(leaves_[left + 1], 0, leaves_[left]);
    footprint::erase(leaves_, left + 1, 1, memory_);
  }

  std::vector<Leaf> leaves_;
  size_t size_ = 0;
  size_t memory_ = 0;
};

}  // namespace quoris::search
