#include "tools/keys/file_bytes.h"

#include <algorithm>
#include <memory>
#include <utility>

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

}  // namespace quoris::tools
