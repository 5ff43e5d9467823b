// VectorQueue: a FIFO queue in one array.
//
// std::deque reaches an element through two pointers and allocates as the queue moves. This needs
// one pointer and reuses its memory, which matters for short queues that exist once per partition.
// Every change may move the elements. Pure.
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>
#include <vector>

namespace quoris {

template <class T>
class VectorQueue {
 public:
  [[nodiscard]] bool empty() const { return items_.empty(); }

  [[nodiscard]] size_t size() const { return items_.size() - head_; }

  [[nodiscard]] T* begin() { return items_.data() + head_; }

  [[nodiscard]] T* end() { return items_.data() + items_.size(); }

  [[nodiscard]] const T* begin() const { return items_.data() + head_; }

  [[nodiscard]] const T* end() const { return items_.data() + items_.size(); }

  [[nodiscard]] T& operator[](size_t index) { return items_[head_ + index]; }

  [[nodiscard]] T& front() { return items_[head_]; }

  [[nodiscard]] T& back() { return items_.back(); }

  void push_back(T&& item) { items_.push_back(std::move(item)); }

  void insert(const T* before, T&& item) {
    items_.insert(items_.begin() + (before - items_.data()), std::move(item));
  }

  void pop_front() {
    if (++head_ == items_.size()) return clear();
    // The element's resources are released now, and its slot later.
    if constexpr (!std::is_trivially_destructible_v<T>) {
      [[maybe_unused]] const T released = std::move(items_[head_ - 1]);
    }
    if (head_ < kCompactedFrom || head_ < 2 * size()) return;
    items_.erase(items_.begin(), items_.begin() + static_cast<ptrdiff_t>(std::exchange(head_, 0)));
  }

  // Calls `matches` once for each element, in order. It may change the element, but not the queue.
  template <class Predicate>
  void erase_if(const Predicate& matches) {
    T* kept = items_.data();
    for (T& item : *this) {
      if (matches(item)) continue;
      if (kept != &item) *kept = std::move(item);
      ++kept;
    }
    if (kept == items_.data()) return clear();
    items_.erase(items_.begin() + (kept - items_.data()), items_.end());
    head_ = 0;
  }

  // Keeps the array for the next use, unless it is very large or was mostly unused.
  void clear() {
    const size_t bytes = items_.capacity() * sizeof(T);
    const bool was_mostly_unused = items_.size() < items_.capacity() / kUnusedFactor;
    if (bytes > kKeptBytesMax || (bytes > kAlwaysKeptBytes && was_mostly_unused)) {
      items_ = std::vector<T>();
    }
    items_.clear();
    head_ = 0;
  }

 private:
  static constexpr size_t kCompactedFrom = 4;
  static constexpr size_t kUnusedFactor = 16;
  static constexpr size_t kAlwaysKeptBytes = 2048;
  static constexpr size_t kKeptBytesMax = size_t{256} << 10;

  std::vector<T> items_;
  size_t head_ = 0;  // the elements before it have been popped; 0 if the queue is empty
};

}  // namespace quoris
