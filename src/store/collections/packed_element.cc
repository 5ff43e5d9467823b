#include "store/collections/packed_element.h"

#include <bit>
#include <cstring>

#include "base/assert.h"

namespace quoris::store::packed {

using namespace layout;

namespace {

static_assert(std::endian::native == std::endian::little, "lengths and integers are copied as is");

// Head and data.
size_t put_integer(int64_t value, char* out) {
  const size_t bytes = integer_bytes(value);
  if (bytes == 0) {
    *out = static_cast<char>(kSmall + value);
    return 1;
  }
  *out = static_cast<char>(kInt8 + std::countr_zero(bytes));
  std::memcpy(out + 1, &value, bytes);
  return 1 + bytes;
}

// Copies from one to two words as two that may overlap.
template <class Word>
void copy_two_words(std::string_view text, char* out) {
  const size_t last = text.size() - sizeof(Word);
  std::memcpy(out, text.data(), sizeof(Word));
  std::memcpy(out + last, text.data() + last, sizeof(Word));
}

// The same as encode(), but the usual sizes need no call. REQUIRES: text.size() <= kShortMax.
size_t encode_short(std::string_view text, char* out) {
  const size_t size = text.size();
  out[0] = static_cast<char>(size);
  if (size >= sizeof(uint64_t) && size <= 2 * sizeof(uint64_t)) {
    copy_two_words<uint64_t>(text, out + 1);
  } else if (size >= sizeof(uint32_t) && size < sizeof(uint64_t)) {
    copy_two_words<uint32_t>(text, out + 1);
  } else {
    text.copy(out + 1, size);
  }
  out[1 + size] = static_cast<char>(1 + size);
  return size + 2;
}

}  // namespace

size_t encode_body(const StringView& element, char* out) {
  if (element.is_integer) return put_integer(element.integer, out);
  QUORIS_ASSERT(element.bytes.size() <= kLengthMax);
  const auto length = static_cast<uint32_t>(element.bytes.size());
  size_t head = 1;
  if (length <= kShortMax) {
    *out = static_cast<char>(length);
  } else {
    *out = static_cast<char>(kLong);
    std::memcpy(out + 1, &length, sizeof length);
    head = kLongHead;
  }
  if (length > 0) std::memcpy(out + head, element.bytes.data(), length);
  return head + length;
}

size_t encode(const StringView& element, char* out) {
  const size_t body = encode_body(element, out);
  if (body < kWideTail) {
    out[body] = static_cast<char>(body);
    return body + 1;
  }
  const auto wide = static_cast<uint32_t>(body);
  std::memcpy(out + body, &wide, sizeof wide);
  out[body + sizeof wide] = static_cast<char>(kWideTail);
  return body + kWideTailSize;
}

void append(std::string& out, const StringView& element) {
  const size_t before = out.size();
  out.resize(before + encoded_size(element));
  encode(element, out.data() + before);
}

void append_all(std::string& out, std::span<const std::string_view> texts) {
  // No element takes more than its text with the longest head and tail.
  size_t size_max = out.size();
  for (const std::string_view text : texts) size_max += kLongHead + text.size() + kWideTailSize;
  size_t size = out.size();
  out.resize(size_max);
  char* const to = out.data();
  for (const std::string_view text : texts) {
    const StringView element = best_element(text);
    const bool is_short = !element.is_integer && text.size() <= kShortMax;
    size += is_short ? encode_short(text, to + size) : encode(element, to + size);
  }
  out.resize(size);
}

std::string long_head(size_t length) {
  std::string head(kLongHead, static_cast<char>(kLong));
  const auto field = static_cast<uint32_t>(length);
  std::memcpy(head.data() + 1, &field, sizeof field);
  return head;
}

std::string long_tail(size_t length) {
  std::string tail(kWideTailSize, static_cast<char>(kWideTail));
  const auto field = static_cast<uint32_t>(kLongHead + length);
  std::memcpy(tail.data(), &field, sizeof field);
  return tail;
}

Wanted::Wanted(const StringView& element) : text_(element.bytes) {
  if (element.is_integer) {
    size_ = static_cast<uint8_t>(put_integer(element.integer, bytes_));
    head_ = bytes_[0];
    last_offset_ = static_cast<uint8_t>(size_ - 1);
    last_ = bytes_[last_offset_];
    return;
  }
  is_long_ = text_.size() > kShortMax;
  head_ = static_cast<char>(is_long_ ? kLong : text_.size());
  if (!is_long_) last_offset_ = static_cast<uint8_t>(text_.size());
  last_ = last_offset_ == 0 ? head_ : text_.back();
}

bool Wanted::equals_rest(const char* at) const {
  if (size_ > 0) return std::memcmp(at, bytes_, size_) == 0;
  if (text_.empty()) return true;
  if (is_long_ && load<uint32_t>(at + 1) != text_.size()) return false;
  return std::memcmp(at + (is_long_ ? kLongHead : 1), text_.data(), text_.size()) == 0;
}

}  // namespace quoris::store::packed
