// Structs with kFields (base/fields.h) as bytes: for Raft's entries, maps, what is kept on disk.
//
//   integer, enum   varint (base/varint.h), zigzag where it is signed
//   bool            one byte, 0 or 1
//   string          its size as a varint, its bytes
//   vector          its size as a varint, its items
//   optional        one byte, 0 or 1, and the value if it is 1
//   variant         the index of the alternative as a varint, and that
//   struct          its fields, in the order of kFields
//
// Equal values have equal bytes, and only bytes that encode_fields() writes are decoded: a value
// that doesn't fit its type, a varint longer than it need be, and bytes left over are refused.
// What a value means (the range of an enum, the length of a name) is its reader's to check.
// Reading asks for no more memory than the bytes justify: each item takes a byte at least.
// Pure.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/fields.h"
#include "base/ids.h"
#include "base/varint.h"

namespace quoris {

// An output for append_fields() that checks no bounds. REQUIRES: room for fields_size_max().
class FieldWriter {
 public:
  explicit FieldWriter(char* out) : end_(out) {}

  void push_back(char byte) { *end_++ = byte; }

  void operator+=(std::string_view bytes) { end_ += bytes.copy(end_, bytes.size()); }

  [[nodiscard]] char* end() const { return end_; }

 private:
  char* end_;
};

// Returns an upper bound of the bytes that append_fields() writes.
template <class T>
[[nodiscard]] size_t fields_size_max(const T& value) {
  size_t size = kVarintMax;
  const auto add = [&size](const auto& part) { size += fields_size_max(part); };
  if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    size += value.size();
  } else if constexpr (kIsVector<T>) {
    for (const auto& item : value) add(item);
  } else if constexpr (kIsOptional<T>) {
    if (value) add(*value);
  } else if constexpr (kIsVariant<T>) {
    std::visit(add, value);
  } else if constexpr (HasFields<T>) {
    size = 0;
    for_each_field(value, add);
  }
  return size;
}

// `Out` is std::string or FieldWriter.
template <class Out, class T>
void append_fields(Out& out, const T& value) {
  const auto append_varint = [&out](uint64_t number) {
    for (; number >= 0x80; number >>= 7) out.push_back(static_cast<char>(number | 0x80));
    out.push_back(static_cast<char>(number));
  };
  if constexpr (std::is_same_v<T, bool>) {
    out.push_back(value ? '\1' : '\0');
  } else if constexpr (std::is_enum_v<T>) {
    append_fields(out, raw(value));
  } else if constexpr (std::is_unsigned_v<T>) {
    append_varint(value);
  } else if constexpr (std::is_integral_v<T>) {
    append_varint(zigzag(value));
  } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    append_varint(value.size());
    out += value;
  } else if constexpr (kIsVector<T>) {
    append_varint(value.size());
    for (const auto& item : value) append_fields(out, item);
  } else if constexpr (kIsOptional<T>) {
    append_fields(out, value.has_value());
    if (value) append_fields(out, *value);
  } else if constexpr (kIsVariant<T>) {
    append_varint(value.index());
    std::visit([&out](const auto& alternative) { append_fields(out, alternative); }, value);
  } else {
    for_each_field(value, [&out](const auto& field) { append_fields(out, field); });
  }
}

template <class T>
[[nodiscard]] std::string encode_fields(const T& value) {
  std::string bytes;
  append_fields(bytes, value);
  return bytes;
}

// Reads values one behind the other. After a false the rest is not to be read.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes)
      : at_(bytes.data()), end_(bytes.data() + bytes.size()) {}

  [[nodiscard]] bool at_end() const { return at_ == end_; }

  // A std::string_view points into the bytes.
  template <class T>
  [[nodiscard]] bool get(T& value) {
    if constexpr (std::is_enum_v<T>) {
      std::underlying_type_t<T> number{};
      if (!get(number)) return false;
      value = static_cast<T>(number);
      return true;
    } else if constexpr (std::is_integral_v<T>) {
      return get_integer(value);
    } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
      return get_string(value);
    } else if constexpr (kIsVector<T>) {
      return get_vector(value);
    } else if constexpr (kIsOptional<T>) {
      bool is_there = false;
      if (!get(is_there)) return false;
      if (!is_there) value.reset();
      return !is_there || get(value.emplace());
    } else if constexpr (kIsVariant<T>) {
      uint64_t index = 0;
      return get(index) &&
             get_alternative(value, index, std::make_index_sequence<std::variant_size_v<T>>());
    } else {
      return all_fields(value, [this](auto& field) { return this->get(field); });
    }
  }

 private:
  template <class T>
  bool get_integer(T& value) {
    uint64_t number = 0;
    if (at_ != end_ && static_cast<uint8_t>(*at_) < 0x80) {
      number = static_cast<uint8_t>(*at_++);
    } else if (!get_varint(at_, end_, number) || at_[-1] == 0) {
      return false;
    }
    if constexpr (std::is_same_v<T, bool>) {
      value = number == 1;
      return number <= 1;
    } else if constexpr (std::is_signed_v<T>) {
      const int64_t with_sign = unzigzag(number);
      value = static_cast<T>(with_sign);
      return value == with_sign;
    } else {
      value = static_cast<T>(number);
      return number <= std::numeric_limits<T>::max();
    }
  }

  // A length that the bytes left can hold.
  bool get_size(uint64_t& size) {
    return get_integer(size) && size <= static_cast<uint64_t>(end_ - at_);
  }

  template <class Text>
  bool get_string(Text& value) {
    uint64_t size = 0;
    if (!get_size(size)) return false;
    value = std::string_view(at_, size);
    at_ += size;
    return true;
  }

  template <class T>
  bool get_vector(std::vector<T>& items) {
    uint64_t size = 0;
    if (!get_size(size)) return false;
    items.clear();
    for (; size > 0; --size) {
      if (!get(items.emplace_back())) return false;
    }
    return true;
  }

  template <class Variant, size_t... kIndexes>
  bool get_alternative(Variant& value, uint64_t index, std::index_sequence<kIndexes...> /*all*/) {
    return ((index == kIndexes && get(value.template emplace<kIndexes>())) || ...);
  }

  const char* at_;
  const char* end_;
};

// Nothing: not what encode_fields() writes.
template <class T>
[[nodiscard]] std::optional<T> decode_fields(std::string_view bytes) {
  FieldReader reader(bytes);
  std::optional<T> value(std::in_place);
  if (!reader.get(*value) || !reader.at_end()) value.reset();
  return value;
}

}  // namespace quoris
