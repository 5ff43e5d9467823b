// Bits of a string as Redis numbers them: bit 0 is the highest one of the first byte, and there are
// zeros behind the end. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace quoris::command {

// Both ends included. REQUIRES: first <= last, and `last` lies in the string.
struct BitRange {
  uint64_t first = 0;
  uint64_t last = 0;
};

// How many are set.
[[nodiscard]] size_t count_bits(std::string_view bytes);
[[nodiscard]] size_t count_bits(std::string_view bytes, const BitRange& range);

// The first bit in the range that is set, or that is clear.
[[nodiscard]] std::optional<uint64_t> find_bit(std::string_view bytes, bool is_set,
                                               const BitRange& range);

// `width` bits from `offset` on, at most 64, as a number.
[[nodiscard]] uint64_t read_bits(std::string_view bytes, uint64_t offset, unsigned width);

// The bytes that these bits lie in, with the lowest `width` bits of `value` in their place. They
// begin with the byte offset / 8.
[[nodiscard]] std::string bytes_with_bits(std::string_view bytes, uint64_t offset, unsigned width,
                                          uint64_t value);

// In which sources a bit must be set to be set in the result.
enum class BitOperation : uint8_t {
  all_of,
  any_of,
  odd_of,
  none_of,
  one_of,           // exactly one
  first_only,       // the first and no other
  others_only,      // any other, but not the first
  first_and_other,  // the first and any other
};

// Returns true if the operation compares the first source with the union of the others.
[[nodiscard]] constexpr bool compares_first(BitOperation operation) {
  return operation == BitOperation::first_only || operation == BitOperation::others_only ||
         operation == BitOperation::first_and_other;
}

// As long as the longest source. REQUIRES: none_of has one source, and an operation that
// compares_first() has at least two.
[[nodiscard]] std::string combine_bits(BitOperation operation,
                                       std::span<const std::string_view> sources);

}  // namespace quoris::command
