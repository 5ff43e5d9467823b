#include "rdb/left_out.h"

#include <fmt/format.h>

#include <string_view>

#include "rdb/value_reader.h"

namespace quoris::rdb {

namespace {

// Types that read_value() doesn't have.
constexpr uint8_t kModuleValue = 7;
constexpr uint8_t kArray = 28;  // of Redis 8.8

void skip_string(ByteReader& reader) {
  ByteArena unused;
  static_cast<void>(read_string(reader, unused));
}

void skip_lengths(ByteReader& reader, int count) {
  for (int i = 0; i < count; ++i) static_cast<void>(read_length(reader));
}

// Nine characters of six bits each, behind which a version stands.
std::string name_of_module_type(uint64_t id) {
  constexpr std::string_view kCharacters =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  constexpr int kFirst = 58;
  std::string name;
  for (int shift = kFirst; shift >= 10; shift -= 6) name += kCharacters[id >> shift & 0x3F];
  return name;
}

std::string leave_out_module_value(ByteReader& reader) {
  const std::string name = name_of_module_type(read_length(reader));
  if (!skip_module_data(reader)) return "";
  return fmt::format("a value of the module type {}", name);
}

// How many elements, and where the next one is put if that is known; then each with its index.
std::string leave_out_array(ByteReader& reader) {
  enum Element : uint8_t { string_value, integer_value, real, short_text };

  const uint64_t count = read_length(reader);
  if (read_length(reader) != 0) skip_lengths(reader, 1);
  for (uint64_t i = 0; i < count && reader.is_good(); ++i) {
    skip_lengths(reader, 1);
    const uint64_t kind = read_length(reader);
    if (kind > short_text) return "";
    if (kind == integer_value || kind == real) {
      reader.take(8);
    } else {
      skip_string(reader);
    }
  }
  return reader.is_good() ? "an array" : "";
}

}  // namespace

std::string leave_out(uint8_t type, ByteReader& reader) {
  if (type == kModuleValue) return leave_out_module_value(reader);
  if (type == kArray) return leave_out_array(reader);
  return "";
}

bool skip_key_metadata(ByteReader& reader) {
  constexpr size_t kIdBytes = 4;
  const uint64_t notes = read_length(reader);
  for (uint64_t i = 0; i < notes && reader.is_good(); ++i) {
    reader.take(kIdBytes);
    if (!skip_module_data(reader)) return false;
  }
  return reader.is_good();
}

bool skip_module_data(ByteReader& reader) {
  enum Part : uint8_t { end, signed_integer, integer_value, single, real, string_value };

  while (reader.is_good()) {
    switch (read_length(reader)) {
      case end:
        return reader.is_good();
      case signed_integer:
      case integer_value:
        skip_lengths(reader, 1);
        break;
      case single:
        reader.take(4);
        break;
      case real:
        reader.take(8);
        break;
      case string_value:
        skip_string(reader);
        break;
      default:
        return false;
    }
  }
  return false;
}

}  // namespace quoris::rdb
