// WindowBits: a set of documents among kWindowSize consecutive ids, named by their offsets.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace quoris::search::matching {

// A larger window visits each node less often, but costs more for a rare term.
inline constexpr size_t kWindowSize = 4096;

class WindowBits {
 public:
  // Returns the offsets below `count`.
  [[nodiscard]] static WindowBits first(size_t count) {
    WindowBits bits;
    for (size_t i = 0; i < count / 64; ++i) bits.words_[i] = ~uint64_t{0};
    if (count % 64 != 0) bits.words_[count / 64] = bit(count) - 1;
    return bits;
  }

  [[nodiscard]] bool has(size_t offset) const { return (words_[offset / 64] & bit(offset)) != 0; }

  void add(size_t offset) { words_[offset / 64] |= bit(offset); }

  void remove(size_t offset) { words_[offset / 64] &= ~bit(offset); }

  void add(const WindowBits& other) {
    for (size_t i = 0; i < kWords; ++i) words_[i] |= other.words_[i];
  }

  void remove(const WindowBits& other) {
    for (size_t i = 0; i < kWords; ++i) words_[i] &= ~other.words_[i];
  }

  // Returns the first offset at or after `from`, or kWindowSize.
  [[nodiscard]] size_t next(uint64_t from) const {
    if (from >= kWindowSize) return kWindowSize;
    size_t at = from / 64;
    uint64_t word = words_[at] & ~(bit(from) - 1);
    while (word == 0) {
      if (++at == kWords) return kWindowSize;
      word = words_[at];
    }
    return at * 64 + static_cast<size_t>(std::countr_zero(word));
  }

  [[nodiscard]] bool empty() const { return next(0) == kWindowSize; }

  [[nodiscard]] size_t count() const {
    size_t sum = 0;
    for (const uint64_t word : words_) sum += static_cast<size_t>(std::popcount(word));
    return sum;
  }

 private:
  static constexpr size_t kWords = kWindowSize / 64;

  [[nodiscard]] static uint64_t bit(size_t offset) { return uint64_t{1} << (offset % 64); }

  std::array<uint64_t, kWords> words_{};
};

}  // namespace quoris::search::matching
