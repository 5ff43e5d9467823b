// The byte that says how a value is written in dump.rdb and DUMP.
#pragma once

#include <cstdint>

namespace quoris::rdb {

enum class ValueType : uint8_t {
  string = 0,
  list = 1,
  set = 2,
  zset = 3,  // scores as text
  hash = 4,
  zset_2 = 5,
  module = 7,
  hash_zipmap = 9,
  list_ziplist = 10,
  set_intset = 11,
  zset_ziplist = 12,
  hash_ziplist = 13,
  list_ziplists = 14,
  stream = 15,
  hash_listpack = 16,
  zset_listpack = 17,
  list_listpacks = 18,
  stream_2 = 19,  // with counts of what was added and read
  set_listpack = 20,
  stream_3 = 21,  // with the time at which a consumer last got something
  // Hashes with fields that expire.
  hash_valkey = 22,  // of Valkey 9
  hash_timed = 24,   // of Redis 7.4, as the next
  hash_timed_listpack = 25,
  stream_4 = 26,  // of Redis 8.6: with ids by which producers' repeats are known
  stream_5 = 27,  // of Redis 8.8: with pending entries that no consumer has
  // The compact hashes of Redis 8.10, whose values are a listpack or a series of strings. A payload
  // has the fields in front of them. In a file they refer to a template (rdb/hash_templates.h).
  hash_compact_listpack = 29,
  hash_template_listpack = 30,
  hash_compact = 31,
  hash_template = 32,
};

}  // namespace quoris::rdb
