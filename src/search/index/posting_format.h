// The encoding of postings. It exists only in memory. All numbers are varints.
//
//   block    = posting*
//   posting  = (id gap << 2 | min(payload size, 3)) [payload size, if 3 or more] payload
//   payload  = ((field << 1 | 1) | (position gap << 1))*
//
// A block's first id gap counts from 0. A payload starts in field 0, and each field at position 0.
// Tags have no payload.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/field_codec.h"
#include "search/doc_id.h"

namespace quoris::search {

// Reads a varint that the index wrote itself, so it checks nothing.
[[nodiscard]] inline uint64_t take_own_varint(const char*& at) {
  uint64_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<uint8_t>(*at++);
    value |= uint64_t{byte & 0x7FU} << shift;
    if (byte < 0x80) return value;
  }
}

// One use of a word in a document.
struct Occurrence {
  uint32_t field = 0;     // the position in Schema::fields
  uint32_t position = 0;  // counts the field's words from 0, without stop words

  auto operator<=>(const Occurrence&) const = default;
};

// Decodes a payload, in ascending order.
class Occurrences {
 public:
  explicit Occurrences(std::string_view payload)
      : at_(payload.data()), end_(at_ + payload.size()) {}

  [[nodiscard]] bool next(Occurrence& occurrence) {
    if (at_ == end_) return false;
    uint64_t code = take_own_varint(at_);
    if ((code & 1) != 0) {
      last_ = {.field = static_cast<uint32_t>(code >> 1), .position = 0};
      code = take_own_varint(at_);
    }
    last_.position += static_cast<uint32_t>(code >> 1);
    occurrence = last_;
    return true;
  }

 private:
  const char* at_;
  const char* end_;
  Occurrence last_;
};

class PayloadWriter {
 public:
  // REQUIRES: occurrences are added in ascending order.
  void add(Occurrence occurrence) {
    if (occurrence.field != last_.field) {
      append_fields(bytes_, uint64_t{occurrence.field} << 1 | 1);
      last_.position = 0;
    }
    append_fields(bytes_, uint64_t{occurrence.position - last_.position} << 1);
    last_ = occurrence;
  }

  [[nodiscard]] std::string_view bytes() const { return bytes_; }

 private:
  std::string bytes_;
  Occurrence last_;
};

inline constexpr size_t kLongPayload = 3;

// Returns the part of a posting before its payload.
[[nodiscard]] inline std::string posting_header(uint64_t gap, size_t payload_size) {
  std::string header;
  append_fields(header, gap << 2 | std::min(payload_size, kLongPayload));
  if (payload_size >= kLongPayload) append_fields(header, payload_size);
  return header;
}

// Decodes a block.
class PostingReader {
 public:
  PostingReader() = default;

  explicit PostingReader(std::string_view block) : at_(block.data()), end_(at_ + block.size()) {}

  // At the end it returns false, and stays at the last posting.
  bool next() {
    if (at_ == end_) return false;
    const uint64_t header = take_own_varint(at_);
    doc_ += header >> 2;
    size_ = header & kLongPayload;
    if (size_ == kLongPayload) size_ = take_own_varint(at_);
    at_ += size_;
    return true;
  }

  [[nodiscard]] DocId doc() const { return doc_; }

  [[nodiscard]] std::string_view payload() const { return {at_ - size_, size_}; }

  [[nodiscard]] size_t bytes_left() const { return static_cast<size_t>(end_ - at_); }

 private:
  const char* at_ = nullptr;
  const char* end_ = nullptr;
  DocId doc_ = kNoDoc;
  size_t size_ = 0;
};

}  // namespace quoris::search
