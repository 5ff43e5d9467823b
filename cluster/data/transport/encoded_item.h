// EncodedItem: one message in its wire format, ready to be added to any number of pipes.
//
// A small item lives in the object itself and costs no allocation; each pipe copies it. A large one
// is allocated once, and the pipes share it.
#pragma once

#include <array>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/field_codec.h"
#include "base/large_bytes.h"

namespace quoris::data {

using Bytes = SharedBytes;

// A large item in pieces, so that the log can share one of them. No piece is empty.
using ItemPieces = std::span<const Bytes>;

class EncodedItem {
 public:
  static constexpr size_t kSmallBytes = 1024;

  // The item is the concatenation of these values, the first of which is the message's ordinal.
  template <class... Fields>
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): small_ is written before it is read
  [[gnu::flatten]] explicit EncodedItem(const Fields&... fields) {
    const size_t size_max = (fields_size_max(fields) + ...);
    if (size_max > kSmallBytes) [[unlikely]] {
      encode_large(size_max, fields...);
      return;
    }
    FieldWriter writer(small_.data());
    (append_fields(writer, fields), ...);
    size_ = static_cast<size_t>(writer.end() - small_.data());
  }

  // Returns the shared buffer of a large item, or null if the item is small and stored inline.
  [[nodiscard]] const Bytes& large() const { return large_; }

  [[nodiscard]] std::string_view small() const { return {small_.data(), size_}; }

 private:
  // Up to this size, filling a buffer with zeros first costs less than checking bounds per byte.
  static constexpr size_t kPrefilledBytesMax = size_t{32} << 10;

  template <class... Fields>
  [[gnu::noinline]] void encode_large(size_t size_max, const Fields&... fields) {
    std::string bytes;
    if (size_max <= kPrefilledBytesMax) {
      bytes.resize(size_max);
      FieldWriter writer(bytes.data());
      (append_fields(writer, fields), ...);
      bytes.resize(static_cast<size_t>(writer.end() - bytes.data()));
    } else {
      bytes.reserve(size_max);
      SlicedAppender out(bytes);
      (append_fields(out, fields), ...);
    }
    large_ = std::make_shared<const std::string>(std::move(bytes));
  }

  Bytes large_;
  size_t size_ = 0;
  std::array<char, kSmallBytes> small_;
};

}  // namespace quoris::data
