// A value of dump.rdb or DUMP, whichever way it was written. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/breath.h"
#include "base/byte_arena.h"
#include "base/hash.h"
#include "rdb/byte_reader.h"
#include "rdb/stored_string.h"
#include "store/entry.h"
#include "store/record_value.h"

namespace quoris::rdb {

// Views are valid while the value and the bytes that it was read from are.
struct Value {
  store::Type type = store::Type::string;
  // A string's bytes alone; the items of a list, the members of a set or a sorted set; fields and
  // values of a hash in turn.
  std::vector<std::string_view> elements;
  std::vector<double> scores;    // of a sorted set, for each member
  std::vector<int64_t> times;    // of a hash that has some: when each field goes
  store::RecordContent content;  // of a record type, which has no elements
  std::string_view lacks;        // a part that can't be taken; empty: it is whole
  ByteArena bytes;               // what stood compressed, or as a number
  // The secret with which members are hashed, to find those that stand there twice. Whoever reads
  // what anybody may have written sets it: where it is known, members can be chosen that take long.
  HashSecret secret;
};

// The reader's length: of a string, of a collection. Fails if a number of a special kind stands
// there.
[[nodiscard]] uint64_t read_length(ByteReader& reader);

// A string; `bytes` holds it if it didn't stand there as it is.
[[nodiscard]] std::string_view read_string(ByteReader& reader, ByteArena& bytes);

// The same, but a compressed string stays compressed.
[[nodiscard]] StoredString read_stored_string(ByteReader& reader, ByteArena& bytes);

enum class Verdict : uint8_t {
  good,
  damaged,      // the rest of the bytes can't be trusted
  unsupported,  // a value that is not taken here; the reader still stands at its beginning
};

// The value behind its type's byte. An empty collection other than a stream is damaged, as Redis
// has it, and so is one with a member or field that stands there twice.
[[nodiscard]] Verdict read_value(uint8_t type, ByteReader& reader, Value& value, Breath& breath);

[[nodiscard]] inline Verdict read_value(uint8_t type, ByteReader& reader, Value& value) {
  Breath none;
  return read_value(type, reader, value, none);
}

}  // namespace quoris::rdb
