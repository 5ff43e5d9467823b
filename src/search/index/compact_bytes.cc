#include "search/index/compact_bytes.h"

#include <limits>

#include "base/assert.h"

namespace quoris::search {

void CompactBytes::replace(size_t offset, size_t count, std::string_view bytes, size_t& memory) {
  const size_t size = size_ - count + bytes.size();
  const size_t rest = size_ - offset - count;
  QUORIS_ASSERT(size <= std::numeric_limits<uint32_t>::max());
  if (memory_for(size) == memory_for(size_)) {
    std::memmove(data() + offset + bytes.size(), data() + offset + count, rest);
    size_ = static_cast<uint32_t>(size);
  } else {
    memory += memory_for(size) - memory_for(size_);
    CompactBytes old = std::move(*this);
    if (size > kInlineMax) {
      void* allocated = ::operator new(memory_for(size));
      std::memcpy(storage_.data(), &allocated, sizeof allocated);
    }
    size_ = static_cast<uint32_t>(size);
    std::memcpy(data(), old.data(), offset);
    std::memcpy(data() + offset + bytes.size(), old.data() + offset + count, rest);
  }
  bytes.copy(data() + offset, bytes.size());
}

}  // namespace quoris::search
