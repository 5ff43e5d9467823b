#include "types/loader/byte_input.h"

#include <fmt/format.h>

namespace quoris::loader {

void ByteInput::append(std::string_view bytes) {
  buffer_.erase(0, held_);
  discarded_ += held_;
  at_ -= std::exchange(held_, 0);
  window_ = buffer_.append(bytes);
}

void ByteInput::fill(uint64_t size) {
  wanted_ = size;
  if (is_open_ && size > bytes_max_ - std::min<uint64_t>(bytes_max_, held().size())) {
    check(Error{Errc::limit_exceeded, fmt::format("an element takes more than {} bytes, at byte {}",
                                                  bytes_max_, position())});
  }
  while (rest().size() < size && source_ && is_good()) {
    const Result<std::string_view> next = source_();
    if (!next) check(next.error());
    if (!next || next->empty()) {
      source_ = nullptr;
    } else {
      append(*next);
    }
  }
}

bool ByteInput::require(uint64_t size) {
  if (rest().size() >= size) return is_good();
  fill(size);
  if (rest().size() < size && !is_open_) fail("it is truncated");
  return is_good() && !is_waiting();
}

bool ByteInput::grow(uint64_t missing) {
  const uint64_t size = rest().size();
  if (missing == 0 || missing > UINT64_MAX - size) return false;
  // Geometric growth keeps repeated parsing linear.
  fill(size + std::max(missing, size / 2));
  return is_good() && rest().size() - size >= missing;
}

std::string_view ByteInput::take(uint64_t size) {
  if (!require(size)) return {};
  wanted_ = 0;
  at_ += size;
  return window_.substr(at_ - size, size);
}

void ByteInput::fail(std::string_view what) {
  check(Error{Errc::corrupt, fmt::format("{}, at byte {}", what, position())});
}

}  // namespace quoris::loader
