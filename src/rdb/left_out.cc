#include "rdb/left_out.h"

#include <fmt/format.h>

#include <string_view>

#include "base/ids.h"
#include "rdb/file_codes.h"
#include "rdb/module_value.h"
#include "rdb/value_reader.h"
#include "rdb/value_types.h"

namespace quoris::rdb {

namespace {

constexpr uint8_t kPathHash = 23;  // of Valkey 9.2
constexpr uint8_t kArray = 28;     // of Redis 8.8
// Redis 8.12 added these types.
constexpr uint8_t kCompressedBitmap = 33;
constexpr uint8_t kTimedSetListpack = 34;
constexpr uint8_t kTimedSet = 35;
constexpr uint8_t kRateLimiter = 36;

struct NamedOpcode {
  bool is_of_valkey;
  uint8_t code;
  std::string_view name;
};

constexpr NamedOpcode kUnskippableOpcodes[] = {
    {false, function_of_7_0_rc, "FUNCTION_PRE_GA"},
    {true, 242, "UPDATE, a write during a forkless sync"},
    {true, 243, "SLOT_IMPORT, an unfinished slot migration"},
};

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

// The number of paths; then each with the number of its fields, and their names and values.
std::string leave_out_path_hash(ByteReader& reader) {
  for (uint64_t paths = read_length(reader); paths > 0 && reader.is_good(); --paths) {
    skip_string(reader);
    for (uint64_t fields = read_length(reader); fields > 0 && reader.is_good(); --fields) {
      skip_string(reader);
      skip_string(reader);
    }
  }
  return reader.is_good() ? "a path hash" : "";
}

// The earliest time; then a listpack, or the number of members and each behind its time.
std::string leave_out_timed_set(ByteReader& reader, bool is_listpack) {
  reader.take(sizeof(int64_t));
  for (uint64_t left = is_listpack ? 1 : read_length(reader); left > 0 && reader.is_good();
       --left) {
    if (!is_listpack) skip_lengths(reader, 1);
    skip_string(reader);
  }
  return reader.is_good() ? "a set with expiring members" : "";
}

// The length in bytes, and the bitmap in Roaring's portable format.
std::string leave_out_bitmap(ByteReader& reader) {
  skip_lengths(reader, 1);
  skip_string(reader);
  return reader.is_good() ? "a compressed bitmap" : "";
}

// The time at which the next request is due.
std::string leave_out_rate_limiter(ByteReader& reader) {
  skip_lengths(reader, 1);
  return reader.is_good() ? "a rate limiter (GCRA)" : "";
}

}  // namespace

bool is_known_type(uint8_t type, bool is_of_valkey) {
  if (type == kPathHash) return is_of_valkey;
  if (type > kPathHash) return !is_of_valkey && type <= kRateLimiter;
  return type != 6 && type != 8;  // the former was a module's value in a prerelease
}

std::string describe_unknown_code(uint8_t code, bool is_of_valkey) {
  for (const NamedOpcode& each : kUnskippableOpcodes) {
    if (each.code == code && each.is_of_valkey == is_of_valkey)
      return fmt::format("the opcode {} ({})", code, each.name);
  }
  return fmt::format("the unknown type or opcode {}", code);
}

std::string describe_module_value(std::string_view name) {
  return fmt::format("a value of the module type {}", name);
}

std::string leave_out(uint8_t type, ByteReader& reader) {
  if (type == raw(ValueType::module)) return leave_out_module_value(reader);
  if (type == kArray) return leave_out_array(reader);
  if (type == kPathHash) return leave_out_path_hash(reader);
  if (type == kCompressedBitmap) return leave_out_bitmap(reader);
  if (type == kTimedSetListpack || type == kTimedSet) {
    return leave_out_timed_set(reader, type == kTimedSetListpack);
  }
  if (type == kRateLimiter) return leave_out_rate_limiter(reader);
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
