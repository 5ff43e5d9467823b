// Helpers for containers that count their bytes as the allocator does, and keep little slack.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "store/keyspace/size_class.h"

namespace quoris::search::footprint {

[[nodiscard]] constexpr size_t of_bytes(size_t bytes) {
  return bytes == 0 ? 0 : store::allocator_size_class(bytes);
}

// These three keep `memory` up to date with the vector's allocation.
template <class T>
void reallocate(std::vector<T>& items, size_t capacity, size_t& memory) {
  std::vector<T> moved;
  moved.reserve(of_bytes(capacity * sizeof(T)) / sizeof(T));
  std::move(items.begin(), items.end(), std::back_inserter(moved));
  memory += of_bytes(moved.capacity() * sizeof(T)) - of_bytes(items.capacity() * sizeof(T));
  items.swap(moved);
}

template <class T>
T& insert(std::vector<T>& items, size_t at, T item, size_t& memory) {
  if (items.size() == items.capacity()) reallocate(items, items.size() + 1, memory);
  return *items.insert(items.begin() + static_cast<ptrdiff_t>(at), std::move(item));
}

template <class T>
void erase(std::vector<T>& items, size_t at, size_t count, size_t& memory) {
  const auto first = items.begin() + static_cast<ptrdiff_t>(at);
  items.erase(first, first + static_cast<ptrdiff_t>(count));
  if (items.size() * 3 <= items.capacity() * 2) reallocate(items, items.size(), memory);
}

struct DeleteWithTail {
  template <class T>
  void operator()(T* object) const {
    object->~T();
    ::operator delete(object);
  }
};

// An object that is followed by more bytes in the same allocation.
template <class T>
using WithTail = std::unique_ptr<T, DeleteWithTail>;

template <class T>
[[nodiscard]] WithTail<T> make_with_tail(size_t tail_bytes) {
  return WithTail<T>(new (::operator new(sizeof(T) + tail_bytes)) T());
}

}  // namespace quoris::search::footprint
