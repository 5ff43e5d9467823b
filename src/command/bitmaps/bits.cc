#include "command/bitmaps/bits.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <functional>

namespace quoris::command {

namespace {

constexpr size_t kWord = sizeof(uint64_t);

uint8_t byte_at(std::string_view bytes, uint64_t index) {
  return index < bytes.size() ? static_cast<uint8_t>(bytes[index]) : 0;
}

uint64_t word_at(std::string_view bytes, size_t index) {
  uint64_t word = 0;
  std::memcpy(&word, bytes.data() + index, kWord);
  return word;
}

[[gnu::always_inline]] inline size_t count_words(std::string_view bytes) {
  size_t count = 0;
  size_t index = 0;
  for (; index + kWord <= bytes.size(); index += kWord) {
    uint64_t word = 0;
    std::memcpy(&word, bytes.data() + index, kWord);
    count += static_cast<size_t>(__builtin_popcountll(word));
  }
  for (; index < bytes.size(); ++index) {
    count += static_cast<size_t>(__builtin_popcount(static_cast<uint8_t>(bytes[index])));
  }
  return count;
}

#if defined(__x86_64__)
// With an instruction that the oldest processors lack.
[[gnu::target("popcnt")]] size_t count_words_quickly(std::string_view bytes) {
  return count_words(bytes);
}
#endif

// The first byte from `index` on that is not `passed`; the string's size if there is none.
size_t first_other_byte(std::string_view bytes, size_t index, uint8_t passed) {
  const uint64_t passed_word = passed == 0 ? 0 : ~uint64_t{0};
  while (index + kWord <= bytes.size() && word_at(bytes, index) == passed_word) index += kWord;
  while (index < bytes.size() && byte_at(bytes, index) == passed) ++index;
  return index;
}

template <class Combine>
void fold_in(std::string& result, std::string_view source, const Combine& combine) {
  size_t index = 0;
  for (; index + kWord <= source.size(); index += kWord) {
    const uint64_t word = combine(word_at(result, index), word_at(source, index));
    std::memcpy(result.data() + index, &word, kWord);
  }
  for (; index < source.size(); ++index) {
    result[index] = static_cast<char>(combine(byte_at(result, index), byte_at(source, index)));
  }
}

// `result` is the first source, padded to the length of the longest.
void compare_with_others(BitOperation operation, std::string& result,
                         std::span<const std::string_view> others) {
  std::string any = combine_bits(BitOperation::any_of, others);
  any.resize(result.size());
  if (operation == BitOperation::first_only) {
    fold_in(result, any, [](uint64_t first, uint64_t other) { return first & ~other; });
  } else if (operation == BitOperation::others_only) {
    fold_in(result, any, [](uint64_t first, uint64_t other) { return ~first & other; });
  } else {
    fold_in(result, any, std::bit_and<uint64_t>());
  }
}

// `result` is as above. Leaves the bits that are set in exactly one source.
void keep_unique_bits(std::string& result, std::span<const std::string_view> others) {
  std::string seen = result;
  std::string repeated;
  for (const std::string_view source : others) {
    repeated.assign(seen, 0, source.size());
    fold_in(repeated, source, std::bit_and<uint64_t>());
    fold_in(seen, source, std::bit_or<uint64_t>());
    fold_in(result, source, std::bit_or<uint64_t>());
    fold_in(result, repeated, [](uint64_t bits, uint64_t twice) { return bits & ~twice; });
  }
}

}  // namespace

size_t count_bits(std::string_view bytes) {
#if defined(__x86_64__)
  static const bool quickly = __builtin_cpu_supports("popcnt") != 0;
  if (quickly) return count_words_quickly(bytes);
#endif
  return count_words(bytes);
}

size_t count_bits(std::string_view bytes, const BitRange& range) {
  const uint64_t head = range.first / 8;
  const uint64_t tail = range.last / 8;
  const unsigned before = unsigned{byte_at(bytes, head)} >> (8 - range.first % 8);
  const unsigned behind = byte_at(bytes, tail) & ((1U << (7 - range.last % 8)) - 1);
  return count_bits(bytes.substr(head, tail - head + 1)) -
         static_cast<size_t>(std::popcount(before) + std::popcount(behind));
}

std::optional<uint64_t> find_bit(std::string_view bytes, bool is_set, const BitRange& range) {
  const uint8_t passed = is_set ? 0 : 0xFF;
  uint64_t at = range.first;
  while (at <= range.last) {
    if (at % 8 == 0) {
      at = uint64_t{first_other_byte(bytes, at / 8, passed)} * 8;
      if (at > range.last) break;
    }
    if ((read_bits(bytes, at, 1) != 0) == is_set) return at;
    ++at;
  }
  return std::nullopt;
}

uint64_t read_bits(std::string_view bytes, uint64_t offset, unsigned width) {
  uint64_t value = 0;
  for (unsigned taken = 0; taken < width;) {
    const uint64_t at = offset + taken;
    const auto left_in_byte = static_cast<unsigned>(8 - at % 8);
    const unsigned count = std::min(left_in_byte, width - taken);
    const unsigned bits = unsigned{byte_at(bytes, at / 8)} >> (left_in_byte - count);
    value = value << count | (bits & ((1U << count) - 1));
    taken += count;
  }
  return value;
}

std::string bytes_with_bits(std::string_view bytes, uint64_t offset, unsigned width,
                            uint64_t value) {
  const uint64_t head = offset / 8;
  const uint64_t tail = (offset + width - 1) / 8;
  std::string result;
  for (uint64_t index = head; index <= tail; ++index) {
    result += static_cast<char>(byte_at(bytes, index));
  }
  for (unsigned i = 0; i < width; ++i) {
    const uint64_t at = offset % 8 + i;
    const unsigned mask = 0x80U >> (at % 8);
    const bool is_set = (value >> (width - 1 - i) & 1) != 0;
    const unsigned byte = static_cast<uint8_t>(result[at / 8]);
    result[at / 8] = static_cast<char>(is_set ? byte | mask : byte & ~mask);
  }
  return result;
}

std::string combine_bits(BitOperation operation, std::span<const std::string_view> sources) {
  size_t longest = 0;
  size_t shortest = sources.front().size();
  for (const std::string_view source : sources) {
    longest = std::max(longest, source.size());
    shortest = std::min(shortest, source.size());
  }
  std::string result(sources.front());
  result.resize(longest);
  if (operation == BitOperation::none_of) {
    fold_in(result, sources.front(), [](uint64_t, uint64_t word) { return ~word; });
    return result;
  }
  if (compares_first(operation)) {
    compare_with_others(operation, result, sources.subspan(1));
    return result;
  }
  if (operation == BitOperation::one_of) {
    keep_unique_bits(result, sources.subspan(1));
    return result;
  }
  for (const std::string_view source : sources.subspan(1)) {
    if (operation == BitOperation::all_of) {
      fold_in(result, source.substr(0, shortest), std::bit_and<uint64_t>());
    } else if (operation == BitOperation::any_of) {
      fold_in(result, source, std::bit_or<uint64_t>());
    } else {
      fold_in(result, source, std::bit_xor<uint64_t>());
    }
  }
  // Zeros stand behind the end of the shortest source.
  if (operation == BitOperation::all_of) {
    std::fill(result.begin() + static_cast<ptrdiff_t>(shortest), result.end(), '\0');
  }
  return result;
}

}  // namespace quoris::command
