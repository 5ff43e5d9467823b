// What elements take in Redis's listpacks, in which it keeps the entries of a stream.
#pragma once

#include <cstddef>
#include <cstdint>

#include "store/entry.h"

namespace quoris::store {

// Of the size that stands behind an element of so many bytes. All steps but the first come one byte
// earlier than they need to.
[[nodiscard]] constexpr size_t listpack_back_length(size_t size) {
  if (size <= 127) return 1;
  if (size < 16383) return 2;
  if (size < 2097151) return 3;
  return size < 268435455 ? 4 : 5;
}

// Redis 8.8 and Valkey 9.1 end an element of these sizes with one byte less than older releases do,
// and either side crashes on the other's form. The longer form begins with a zero.
[[nodiscard]] constexpr bool has_two_back_lengths(size_t size) {
  return size == 16383 || size == 2097151 || size == 268435455;
}

// The shortest string that makes such an element.
inline constexpr size_t kShortestAmbiguousString = 16378;

[[nodiscard]] constexpr bool is_ambiguous_string(const StringView& element) {
  constexpr size_t kHeadBytes = 5;
  return has_two_back_lengths(element.bytes.size() + kHeadBytes);
}

// With what stands behind it.
[[nodiscard]] constexpr size_t listpack_integer(int64_t value) {
  const auto within = [value](int bits) {
    return value >= -(int64_t{1} << (bits - 1)) && value < int64_t{1} << (bits - 1);
  };
  if (value >= 0 && value <= 127) return 2;
  if (within(13)) return 3;
  if (within(16)) return 4;
  if (within(24)) return 5;
  return within(32) ? 6 : 10;
}

[[nodiscard]] inline size_t listpack_element(const StringView& element) {
  if (element.is_integer) return listpack_integer(element.integer);
  const size_t length = element.bytes.size();
  const size_t size = length + (length < 64 ? 1 : length < 4096 ? 2 : 5);
  return size + listpack_back_length(size);
}

}  // namespace quoris::store
