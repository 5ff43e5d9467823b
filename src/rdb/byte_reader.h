// ByteReader: numbers and strings of Redis's files one behind the other.
//
// What doesn't fit gives zeros and empty strings, and is_good() is false from then on: a reader
// checks once, behind several calls. missing() tells whether more bytes would have helped.
#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>
#include <type_traits>

#include "base/memory_guard.h"

namespace quoris::rdb {

class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes, MemoryClaim* claim = nullptr)
      : rest_(bytes), claim_(claim) {}

  // Loaders call these before they expand what they have read: see MemoryClaim::add() and keep().
  // A refusal fails the reader. Both return is_good().
  bool claim(uint64_t bytes) {
    if (claim_ != nullptr && !claim_->add(bytes)) fail();
    return is_good_;
  }

  bool claim_kept(uint64_t bytes, uint64_t allocated) {
    if (claim_ != nullptr && !claim_->keep(bytes, allocated)) fail();
    return is_good_;
  }

  [[nodiscard]] MemoryGuard* memory() const {
    return claim_ != nullptr ? claim_->guard() : nullptr;
  }

  [[nodiscard]] bool is_good() const { return is_good_; }

  // How many bytes at least were not there when it went wrong; 0: what is there makes no sense.
  [[nodiscard]] uint64_t missing() const { return missing_; }

  [[nodiscard]] bool at_end() const { return rest_.empty(); }

  [[nodiscard]] std::string_view rest() const { return rest_; }

  void fail() {
    is_good_ = false;
    rest_ = {};
  }

  std::string_view take(uint64_t size) {
    if (size > rest_.size()) {
      if (is_good_) missing_ = size - rest_.size();
      fail();
      return {};
    }
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  uint8_t byte() {
    const std::string_view taken = take(1);
    return taken.empty() ? uint8_t{0} : static_cast<uint8_t>(taken.front());
  }

  // The lowest byte first.
  template <class Number>
  Number little() {
    using Unsigned = std::make_unsigned_t<Number>;
    Unsigned number = 0;
    const std::string_view taken = take(sizeof(Number));
    for (size_t i = taken.size(); i > 0; --i) {
      number = static_cast<Unsigned>(uint64_t{number} << 8 | static_cast<uint8_t>(taken[i - 1]));
    }
    return static_cast<Number>(number);
  }

  // The highest byte first.
  uint64_t big(size_t size) {
    uint64_t number = 0;
    for (const char each : take(size)) number = number << 8 | static_cast<uint8_t>(each);
    return number;
  }

  double real() {
    const auto bits = little<uint64_t>();
    double number = 0;
    std::memcpy(&number, &bits, sizeof number);
    return number;
  }

 private:
  std::string_view rest_;
  MemoryClaim* claim_;
  uint64_t missing_ = 0;
  bool is_good_ = true;
};

}  // namespace quoris::rdb
