// prefetch(): asks for a cache line, and lets nobody drop the request.
//
// g++ 12 takes a function that only reads and prefetches for one without effect and removes the
// call; an empty volatile asm (no instruction, no clobber) is an effect it respects.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quoris::store {

inline constexpr size_t kCacheLine = 64;

inline void prefetch(const void* address) noexcept {
  __builtin_prefetch(address);
  asm volatile("");
}

// The first `size` bytes of something, at most a line long but anywhere.
inline void prefetch_head(const void* address, size_t size) noexcept {
  const auto start = reinterpret_cast<uintptr_t>(address);
  prefetch(address);
  if (start % kCacheLine + size > kCacheLine)
    prefetch(static_cast<const char*>(address) + size - 1);
}

// Prefetches all cache lines of `count` objects.
template <class T>
void prefetch_range(const T* first, size_t count = 1) noexcept {
  const auto* const begin = reinterpret_cast<const char*>(first);
  const size_t size = count * sizeof(T);
  for (size_t offset = 0; offset < size; offset += kCacheLine) prefetch(begin + offset);
  if (size > 0) prefetch(begin + size - 1);
}

}  // namespace quoris::store
