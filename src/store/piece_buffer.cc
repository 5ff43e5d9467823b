#include "store/piece_buffer.h"

#include "store/collections/packed_element.h"

namespace quoris::store {

bool PieceBuffer::can_hold(size_t bytes) const {
  return overflow_ == nullptr || held_.size() + bytes <= kHeldBytesMax;
}

void PieceBuffer::pass_on(std::string_view bytes) {
  if (!bytes.empty()) overflow_->on_overflow(passed_, bytes);
  passed_ += bytes.size();
}

void PieceBuffer::append(std::string_view bytes) {
  if (bytes.empty() || can_hold(bytes.size())) {
    held_ += bytes;
    return;
  }
  pass_on(held_);
  const size_t kept = bytes.size() <= kHeldBytesMax ? bytes.size() : 1;
  pass_on(bytes.substr(0, bytes.size() - kept));
  held_ = bytes.substr(bytes.size() - kept);
}

void PieceBuffer::append_element(const StringView& element) {
  if (can_hold(packed::encoded_size(element))) return packed::append(held_, element);
  if (packed::body_size(element) < packed::layout::kWideTail) {
    std::string encoded;
    packed::append(encoded, element);
    return append(encoded);
  }
  append(packed::long_head(element.bytes.size()));
  append(element.bytes);
  append(packed::long_tail(element.bytes.size()));
}

}  // namespace quoris::store
