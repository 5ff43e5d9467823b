// One element of a packed sequence: how it is written, read and compared.
//
// Layout: head, data, tail.
//   head  0x00..0xBF  a string of so many bytes follows
//         0xC0        a string follows behind its length (4 bytes)
//         0xC1..0xC4  an integer of 1, 2, 4 or 8 bytes follows (two's complement)
//         0xC5..0xFF  the integer 0..58, nothing follows
//   tail  the size of head and data, so that the sequence can be read backwards: 1 byte below 255,
//         else 4 bytes and then 0xFF.
// Multi-byte fields in little-endian order. A text that is an integer in canonical form is kept
// as one (best_element). Mutations carry elements in this form too.
//
// Invariant: the same element is always written as the same bytes, so equality is equality of
// bytes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "store/entry.h"

namespace quoris::store::packed {

// Heads and tails, for the inline functions below.
namespace layout {

inline constexpr uint8_t kShortMax = 0xBF;
inline constexpr uint8_t kLong = 0xC0;
inline constexpr uint8_t kInt8 = 0xC1;
inline constexpr uint8_t kInt16 = 0xC2;
inline constexpr uint8_t kInt32 = 0xC3;
inline constexpr uint8_t kInt64 = 0xC4;
inline constexpr uint8_t kSmall = 0xC5;
inline constexpr int64_t kSmallMax = 0xFF - kSmall;
inline constexpr size_t kLongHead = 1 + sizeof(uint32_t);
inline constexpr uint8_t kWideTail = 0xFF;
inline constexpr size_t kWideTailSize = sizeof(uint32_t) + 1;

template <class Integer>
Integer load(const char* at) {
  Integer value{};
  std::memcpy(&value, at, sizeof value);
  return value;
}

// NOLINTNEXTLINE(clang-analyzer-core.uninitialized.UndefReturn): it misses how a block is written
inline uint8_t head_at(const char* at) { return static_cast<uint8_t>(*at); }

// Head and data of the element at `at`.
inline size_t body_size_at(const char* at) {
  const uint8_t head = head_at(at);
  if (head <= kShortMax) return 1 + size_t{head};
  if (head == kLong) return kLongHead + load<uint32_t>(at + 1);
  return head >= kSmall ? 1 : 1 + (size_t{1} << (head - kInt8));
}

inline size_t tail_size(size_t body) { return body < kWideTail ? 1 : kWideTailSize; }

// REQUIRES: tail_size(body) bytes at `tail`.
inline bool is_tail_of(size_t body, const char* tail) {
  if (body < kWideTail) return static_cast<uint8_t>(*tail) == body;
  return load<uint32_t>(tail) == body && static_cast<uint8_t>(tail[kWideTailSize - 1]) == kWideTail;
}

inline size_t integer_bytes(int64_t value) {
  if (value >= 0 && value <= kSmallMax) return 0;
  if (std::in_range<int8_t>(value)) return sizeof(int8_t);
  if (std::in_range<int16_t>(value)) return sizeof(int16_t);
  return std::in_range<int32_t>(value) ? sizeof(int32_t) : sizeof(int64_t);
}

}  // namespace layout

// An element to write, in its canonical form.
[[nodiscard]] inline StringView best_element(std::string_view text) {
  // An integer begins with a digit or '-', and neither comes after '9'.
  if (!text.empty() && text[0] <= '9' && text.size() <= kInt64TextMax) {
    if (const auto integer = parse_int64(text)) {
      return {.is_integer = true, .integer = *integer, .bytes = {}};
    }
  }
  return {.is_integer = false, .integer = 0, .bytes = text};
}

// Bytes of the element's head and data.
[[nodiscard]] inline size_t body_size(const StringView& element) {
  using namespace layout;
  if (element.is_integer) return 1 + integer_bytes(element.integer);
  return (element.bytes.size() <= kShortMax ? 1 : kLongHead) + element.bytes.size();
}

// Bytes of the element's encoding, tail included.
[[nodiscard]] inline size_t encoded_size(const StringView& element) {
  const size_t body = body_size(element);
  return body + layout::tail_size(body);
}

// Writes it; returns its size. REQUIRES: room for encoded_size(element).
size_t encode(const StringView& element, char* out);

void append(std::string& out, const StringView& element);

// Appends each text in its canonical form.
void append_all(std::string& out, std::span<const std::string_view> texts);

// Return what stands before and behind a string of this length. REQUIRES: its tail is wide.
[[nodiscard]] std::string long_head(size_t length);
[[nodiscard]] std::string long_tail(size_t length);

// Like encode(), but without the tail, for what is only read forwards.
size_t encode_body(const StringView& element, char* out);

// The element that begins at `at`. Views into it.
struct Decoded {
  StringView value;
  size_t size = 0;  // of the whole encoding
};

[[nodiscard, gnu::always_inline]] inline Decoded decode_body(const char* at) {
  using namespace layout;
  const uint8_t head = head_at(at);
  const size_t body = body_size_at(at);
  Decoded decoded{.value = {}, .size = body};
  if (head <= kLong) {
    const size_t head_size = head == kLong ? kLongHead : 1;
    decoded.value.bytes = {at + head_size, body - head_size};
    return decoded;
  }
  decoded.value.is_integer = true;
  switch (head) {
    case kInt8:
      // NOLINTNEXTLINE(bugprone-signed-char-misuse): a number of eight bits, whose sign is meant
      decoded.value.integer = load<int8_t>(at + 1);
      break;
    case kInt16:
      decoded.value.integer = load<int16_t>(at + 1);
      break;
    case kInt32:
      decoded.value.integer = load<int32_t>(at + 1);
      break;
    case kInt64:
      decoded.value.integer = load<int64_t>(at + 1);
      break;
    default:
      decoded.value.integer = head - kSmall;
  }
  return decoded;
}

[[nodiscard, gnu::always_inline]] inline Decoded decode(const char* at) {
  Decoded decoded = decode_body(at);
  decoded.size += layout::tail_size(decoded.size);
  return decoded;
}

// Size of the element that begins at `at`.
[[nodiscard, gnu::always_inline]] inline size_t size_at(const char* at) {
  // The common cases are branches, so that a walk does not wait for the arithmetic.
  const uint8_t head = layout::head_at(at);
  if (head <= layout::kShortMax) return size_t{head} + 2;
  if (head >= layout::kSmall) [[likely]]
    return 2;
  const size_t body = layout::body_size_at(at);
  return body + layout::tail_size(body);
}

// The size of the element whose encoding ends at `end`.
[[nodiscard]] inline size_t size_before(const char* end) {
  using namespace layout;
  const auto last = static_cast<uint8_t>(end[-1]);
  if (last < kWideTail) return size_t{last} + 1;
  return load<uint32_t>(end - kWideTailSize) + kWideTailSize;
}

// Decodes bytes that came from outside (a file, a peer): size 0 if they are no element.
[[nodiscard]] inline Decoded decode_checked(std::string_view bytes) {
  using namespace layout;
  if (bytes.empty()) return {};
  if (head_at(bytes.data()) == kLong && bytes.size() < kLongHead) return {};
  const size_t body = body_size_at(bytes.data());
  const size_t size = body + tail_size(body);
  if (size > bytes.size() || !is_tail_of(body, bytes.data() + body)) return {};
  return decode(bytes.data());
}

// An element in search of its equals: encoded once, then compared as bytes.
class Wanted {
 public:
  explicit Wanted(const StringView& element);

  // Elements of one length often share a prefix, so the last byte is compared before the rest.
  [[nodiscard]] bool equals(const char* at) const {
    return *at == head_ && at[last_offset_] == last_ && equals_rest(at);
  }

 private:
  [[nodiscard]] bool equals_rest(const char* at) const;

  char head_ = 0;
  char last_ = 0;
  uint8_t last_offset_ = 0;  // 0 for a long string: its head does not give its length
  bool is_long_ = false;
  uint8_t size_ = 0;    // of head and data of what is not long
  char bytes_[9] = {};  // head and data of an integer
  std::string_view text_;
};

}  // namespace quoris::store::packed
