#include "rdb/left_out.h"

#include <fmt/format.h>

#include <string_view>

#include "base/ids.h"
#include "rdb/module_value.h"
#include "rdb/value_reader.h"
#include "rdb/value_types.h"

namespace quoris::rdb {

namespace {

constexpr uint8_t kArray = 28;  // of Redis 8.8

void skip_string(ByteReader& reader) {
  ByteArena unused;
  static_cast<void>(read_string(reader, unused));
}

void skip_lengths(ByteReader& reader, int count) {
  for (int i = 0; i < count; ++i) static_cast<void>(read_length(reader));
}

std::string leave_out_module_value(ByteReader& reader) {
  const std::string name = decode_module_id(read_length(reader)).name;
  if (!skip_module_data(reader)) return "";
  return describe_module_value(name);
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

std::string describe_module_value(std::string_view name) {
  return fmt::format("a value of the module type {}", name);
}

std::string leave_out(uint8_t type, ByteReader& reader) {
  if (type == raw(ValueType::module)) return leave_out_module_value(reader);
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
  while (reader.is_good()) {
    switch (static_cast<ModuleItem>(read_length(reader))) {
      case ModuleItem::end:
        return reader.is_good();
      case ModuleItem::signed_integer:
      case ModuleItem::unsigned_integer:
        skip_lengths(reader, 1);
        break;
      case ModuleItem::single:
        reader.take(4);
        break;
      case ModuleItem::real:
        reader.take(8);
        break;
      case ModuleItem::string:
        skip_string(reader);
        break;
      default:
        return false;
    }
  }
  return false;
}

}  // namespace quoris::rdb
