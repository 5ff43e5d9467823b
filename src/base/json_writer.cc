#include "base/json_writer.h"

#include <fmt/format.h>

#include <array>
#include <bit>
#include <cmath>
#include <cstring>

#include "base/append_format.h"
#include "base/assert.h"

namespace quoris {

namespace {

constexpr std::string_view kLineSeparator = "\xe2\x80\xa8";
constexpr std::string_view kParagraphSeparator = "\xe2\x80\xa9";

// Every target has vectors of this size.
using JsonBlock [[gnu::vector_size(16)]] = uint8_t;

// `bytes` is one byte, or a JsonBlock.
auto is_special(auto bytes) {
  return bytes < 0x20 || bytes >= 0x7f || bytes == '"' || bytes == '\\' || bytes == '<' ||
         bytes == '>' || bytes == '&';
}

// Returns how many bytes at the start can be copied as they are.
size_t plain_length(std::string_view bytes) {
  size_t length = 0;
  for (JsonBlock block{}; length + sizeof block <= bytes.size(); length += sizeof block) {
    std::memcpy(&block, bytes.data() + length, sizeof block);
    const auto marks = std::bit_cast<std::array<uint64_t, 2>>(is_special(block));
    if ((marks[0] | marks[1]) != 0) break;
  }
  while (length < bytes.size() && !is_special(static_cast<uint8_t>(bytes[length]))) ++length;
  return length;
}

}  // namespace

size_t utf8_length(std::string_view bytes) noexcept {
  if (bytes.empty()) return 0;
  const auto byte_at = [&bytes](size_t i) { return static_cast<unsigned char>(bytes[i]); };
  const unsigned first = byte_at(0);
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  const size_t length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (bytes.size() < length) return 0;
  for (size_t i = 1; i < length; ++i) {
    if ((byte_at(i) & 0xc0U) != 0x80) return 0;
  }
  // Longer than needed, half of a pair of UTF-16, or past the last character.
  const unsigned second = byte_at(1);
  const bool is_wrong = (first == 0xe0 && second < 0xa0) || (first == 0xed && second > 0x9f) ||
                        (first == 0xf0 && second < 0x90) || (first == 0xf4 && second > 0x8f);
  return is_wrong ? 0 : length;
}

void JsonWriter::name(std::string_view name) {
  QUORIS_ASSERT(!has_values_.empty() && !is_named_);
  separate();
  append_quoted(name);
  out_ += ':';
  is_named_ = true;
}

void JsonWriter::text(std::string_view bytes) {
  separate();
  append_quoted(bytes);
}

void JsonWriter::number(int64_t value) {
  separate();
  append_format(out_, "{}", value);
}

void JsonWriter::number(uint64_t value) {
  separate();
  append_format(out_, "{}", value);
}

void JsonWriter::number(double value) {
  if (!std::isfinite(value)) return null();
  separate();
  append_format(out_, "{}", value);
}

void JsonWriter::boolean(bool value) {
  separate();
  out_ += value ? "true" : "false";
}

void JsonWriter::null() {
  separate();
  out_ += "null";
}

void JsonWriter::begin(char bracket) {
  separate();
  out_ += bracket;
  has_values_.push_back(false);
}

void JsonWriter::end(char bracket) {
  QUORIS_ASSERT(!has_values_.empty() && !is_named_);
  out_ += bracket;
  has_values_.pop_back();
}

void JsonWriter::separate() {
  if (is_named_) {
    is_named_ = false;
    return;
  }
  if (has_values_.empty()) return;
  if (has_values_.back()) out_ += ',';
  has_values_.back() = true;
}

void JsonWriter::append_quoted(std::string_view bytes) {
  out_ += '"';
  while (!bytes.empty()) {
    if (!is_special(static_cast<uint8_t>(bytes.front()))) {
      const size_t plain = plain_length(bytes);
      out_ += bytes.substr(0, plain);
      bytes.remove_prefix(plain);
      continue;
    }
    const size_t length = utf8_length(bytes);
    const std::string_view character = bytes.substr(0, length == 0 ? 1 : length);
    bytes.remove_prefix(character.size());
    if (length == 0) {
      out_ += "\xef\xbf\xbd";
    } else if (length > 1) {
      const bool ends_line = character == kLineSeparator || character == kParagraphSeparator;
      out_ += !ends_line ? character : character == kLineSeparator ? "\\u2028" : "\\u2029";
    } else if (character == "\"" || character == "\\") {
      out_ += '\\';
      out_ += character;
    } else {
      constexpr std::string_view kHexDigits = "0123456789abcdef";
      const size_t byte = static_cast<unsigned char>(character[0]);
      out_ += "\\u00";
      out_ += kHexDigits[byte / 16];
      out_ += kHexDigits[byte % 16];
    }
  }
  out_ += '"';
}

}  // namespace quoris
