#include "command/bitmaps/bits.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/simd.h"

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

size_t count_lanes(const simd::Words& words) {
  const int count = std::popcount(words[0]) + std::popcount(words[1]) + std::popcount(words[2]) +
                    std::popcount(words[3]);
  return static_cast<size_t>(count);
}

// A full adder for each bit position: adds `a` and `b` to `sum`.
void add_carry_save(simd::Words& carry, simd::Words& sum, const simd::Words& a,
                    const simd::Words& b) {
  const simd::Words odd = a ^ b;
  carry = (a & b) | (odd & sum);
  sum ^= odd;
}

// Counts per bit position in binary, so that one vector in eight needs a population count.
// Source: Mula, Kurz and Lemire, Faster population counts using AVX2 instructions, 2018.
class BitCounter {
 public:
  static constexpr size_t kBlockBytes = 8 * sizeof(simd::Words);

  void add_block(const char* at) {
    simd::Words low{};
    simd::Words high{};
    simd::Words carry{};
    add_four(low, at);
    add_four(high, at + kBlockBytes / 2);
    add_carry_save(carry, fours_, low, high);
    eights_ += count_lanes(carry);
  }

  [[nodiscard]] size_t total() const {
    return 8 * eights_ + 4 * count_lanes(fours_) + 2 * count_lanes(twos_) + count_lanes(ones_);
  }

 private:
  void add_two(simd::Words& carry, const char* at) {
    simd::Words low{};
    simd::Words high{};
    simd::load(low, at);
    simd::load(high, at + sizeof low);
    add_carry_save(carry, ones_, low, high);
  }

  void add_four(simd::Words& carry, const char* at) {
    simd::Words low{};
    simd::Words high{};
    add_two(low, at);
    add_two(high, at + 2 * sizeof low);
    add_carry_save(carry, twos_, low, high);
  }

  simd::Words ones_{};
  simd::Words twos_{};
  simd::Words fours_{};
  size_t eights_ = 0;
};

size_t count_words(std::string_view bytes) {
  BitCounter counter;
  size_t index = 0;
  for (; index + BitCounter::kBlockBytes <= bytes.size(); index += BitCounter::kBlockBytes) {
    counter.add_block(bytes.data() + index);
  }
  size_t count = index == 0 ? 0 : counter.total();
  for (; index + kWord <= bytes.size(); index += kWord) {
    count += static_cast<size_t>(std::popcount(word_at(bytes, index)));
  }
  for (; index < bytes.size(); ++index) {
    count += static_cast<size_t>(std::popcount(byte_at(bytes, index)));
  }
  return count;
}

// The first byte from `index` on that is not `passed`; the string's size if there is none.
size_t first_other_byte(std::string_view bytes, size_t index, uint8_t passed) {
  constexpr size_t kBlock = 512;
  static const std::string zeros(kBlock, '\0');
  static const std::string ones(kBlock, '\xFF');
  const std::string_view block = passed == 0 ? zeros : ones;
  while (bytes.substr(index, kBlock) == block) index += kBlock;
  while (index + kWord <= bytes.size() && word_at(bytes, index) == word_at(block, 0))
    index += kWord;
  while (index < bytes.size() && byte_at(bytes, index) == passed) ++index;
  return index;
}

// `combine(bits, other)` changes `bits`, which is a vector or a word.
template <class Combine>
void fold_in(std::string& result, std::string_view source, const Combine& combine) {
  simd::run([&result, &source, &combine] {
    char* const to = result.data();
    const std::string_view from = source;
    size_t index = 0;
    for (; index + sizeof(simd::Words) <= from.size(); index += sizeof(simd::Words)) {
      simd::Words bits{};
      simd::Words other{};
      simd::load(bits, to + index);
      simd::load(other, from.data() + index);
      combine(bits, other);
      simd::store(to + index, bits);
    }
    for (; index < from.size(); ++index) {
      uint64_t bits = static_cast<uint8_t>(to[index]);
      combine(bits, uint64_t{byte_at(from, index)});
      to[index] = static_cast<char>(bits);
    }
  });
}

constexpr auto kBitAnd = [](auto& bits, const auto& other) { bits &= other; };
constexpr auto kBitOr = [](auto& bits, const auto& other) { bits |= other; };
constexpr auto kBitXor = [](auto& bits, const auto& other) { bits ^= other; };
constexpr auto kBitClear = [](auto& bits, const auto& other) { bits &= ~other; };

// `result` is the first source, padded to the length of the longest.
void compare_with_others(BitOperation operation, std::string& result,
                         std::span<const std::string_view> others) {
  std::string any = combine_bits(BitOperation::any_of, others);
  any.resize(result.size());
  if (operation == BitOperation::first_only) {
    fold_in(result, any, kBitClear);
  } else if (operation == BitOperation::others_only) {
    fold_in(result, any, [](auto& bits, const auto& other) { bits = ~bits & other; });
  } else {
    fold_in(result, any, kBitAnd);
  }
}

// Adds a source's bits at `index` to those seen exactly once and those seen more often.
template <class Unit>
void tally_bits(char* once, char* repeated, const char* source, size_t index) {
  Unit single{};
  Unit many{};
  Unit bits{};
  simd::load(single, once + index);
  simd::load(many, repeated + index);
  simd::load(bits, source + index);
  many |= single & bits;
  single = (single | bits | many) ^ many;
  simd::store(once + index, single);
  simd::store(repeated + index, many);
}

// `result` is as above. Leaves the bits that are set in exactly one source.
void keep_unique_bits(std::string& result, std::span<const std::string_view> others) {
  std::string repeated(result.size(), '\0');
  for (const std::string_view source : others) {
    simd::run([once = result.data(), many = repeated.data(), source] {
      size_t index = 0;
      for (; index + sizeof(simd::Words) <= source.size(); index += sizeof(simd::Words)) {
        tally_bits<simd::Words>(once, many, source.data(), index);
      }
      for (; index < source.size(); ++index) tally_bits<uint8_t>(once, many, source.data(), index);
    });
  }
}

}  // namespace

size_t count_bits(std::string_view bytes) {
  return simd::run([bytes] { return count_words(bytes); });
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
      at = uint64_t{first_other_byte(bytes.substr(0, range.last / 8 + 1), at / 8, passed)} * 8;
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
  std::string result;
  result.reserve(longest);
  result = sources.front();
  result.resize(longest);
  if (operation == BitOperation::none_of) {
    fold_in(result, sources.front(), [](auto& bits, const auto& other) { bits = ~other; });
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
      fold_in(result, source.substr(0, shortest), kBitAnd);
    } else if (operation == BitOperation::any_of) {
      fold_in(result, source, kBitOr);
    } else {
      fold_in(result, source, kBitXor);
    }
  }
  // Zeros stand behind the end of the shortest source.
  if (operation == BitOperation::all_of) {
    std::fill(result.begin() + static_cast<ptrdiff_t>(shortest), result.end(), '\0');
  }
  return result;
}

}  // namespace quoris::command
