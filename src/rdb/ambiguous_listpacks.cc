#include "rdb/ambiguous_listpacks.h"

#include "rdb/compact_blocks.h"
#include "rdb/value_reader.h"
#include "store/collections/listpack_size.h"

namespace quoris::rdb {

namespace {

// Consumes a string, which may also be a plain item of a list.
bool is_ambiguous_listpack(ByteReader& reader) {
  ByteArena bytes;
  bool is_found = false;
  static_cast<void>(visit_listpack(read_string(reader, bytes), [&](const store::StringView& each) {
    is_found = is_found || store::is_ambiguous_string(each);
  }));
  return is_found;
}

// Each node follows the id of a stream's entry, or the kind of a list's node.
bool has_ambiguous_node(ByteReader& reader, bool is_stream) {
  for (uint64_t nodes = read_length(reader); nodes > 0 && reader.is_good(); --nodes) {
    ByteArena id;
    if (is_stream) {
      static_cast<void>(read_string(reader, id));
    } else {
      static_cast<void>(read_length(reader));
    }
    if (is_ambiguous_listpack(reader)) return true;
  }
  return false;
}

}  // namespace

bool has_ambiguous_listpack(ValueType type, std::string_view value) {
  using enum ValueType;
  ByteReader reader(value);
  switch (type) {
    case hash_timed_listpack:
      reader.little<int64_t>();  // the earliest time
      return is_ambiguous_listpack(reader);
    case hash_listpack:
    case set_listpack:
    case zset_listpack:
      return is_ambiguous_listpack(reader);
    case list_listpacks:
      return has_ambiguous_node(reader, false);
    case stream:
    case stream_2:
    case stream_3:
    case stream_4:
    case stream_5:
      return has_ambiguous_node(reader, true);
    default:
      return false;
  }
}

}  // namespace quoris::rdb
