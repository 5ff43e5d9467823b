#include "tools/keys/byte_input.h"

#include <fmt/format.h>

#include <memory>

namespace quoris::tools {

ByteSource FileBytes::source(uint64_t offset) const {
  return [file = *this, offset]() mutable -> Result<std::string_view> {
    constexpr uint64_t kStep = uint64_t{256} << 10;
    // A page fault also maps earlier pages again.
    constexpr uint64_t kLookBack = uint64_t{4} << 20;
    const uint64_t done = std::min(offset, kLookBack);
    if (file.page_out != nullptr && done > 0) file.page_out(file.bytes.substr(offset - done, done));
    const std::string_view next = file.bytes.substr(offset, kStep);
    offset += next.size();
    return next;
  };
}

SeekableSource make_seekable(std::function<ByteSource()> open) {
  struct Cursor {
    ByteSource source;
    std::string_view chunk;
    uint64_t chunk_offset = 0;
  };

  // Shared, because std::function must be copyable.
  return [open = std::move(open), cursor = std::make_shared<Cursor>()](uint64_t offset) {
    if (!cursor->source || offset < cursor->chunk_offset) *cursor = {open(), {}, 0};
    return [cursor, offset]() mutable -> Result<std::string_view> {
      while (offset >= cursor->chunk_offset + cursor->chunk.size()) {
        cursor->chunk_offset += std::exchange(cursor->chunk, {}).size();
        Result<std::string_view> next = cursor->source();
        if (!next || next->empty()) return next;
        cursor->chunk = *next;
      }
      const std::string_view bytes = cursor->chunk.substr(offset - cursor->chunk_offset);
      offset += bytes.size();
      return bytes;
    };
  };
}

bool ByteInput::fill(uint64_t size) {
  while (rest().size() < size && source_ && is_good()) {
    const Result<std::string_view> next = source_();
    if (!next) check(next.error());
    if (!next || next->empty()) {
      source_ = nullptr;
      break;
    }
    buffer_.erase(0, held_);
    discarded_ += held_;
    at_ -= std::exchange(held_, 0);
    window_ = buffer_.append(*next);
  }
  return is_good() && rest().size() >= size;
}

bool ByteInput::grow(uint64_t missing) {
  if (missing == 0) return false;
  const uint64_t size = rest().size();
  // Geometric growth keeps repeated parsing linear.
  fill(size + std::max(missing, size / 2));
  return is_good() && rest().size() - size >= missing;
}

std::string_view ByteInput::take(uint64_t size) {
  if (!fill(size)) {
    fail("it is truncated");
    return {};
  }
  at_ += size;
  return window_.substr(at_ - size, size);
}

void ByteInput::fail(std::string_view what) {
  check(Error{Errc::corrupt, fmt::format("{}, at byte {}", what, position())});
}

}  // namespace quoris::tools
