// What stands in a dump.rdb where a value's type may stand, and is none.
#pragma once

#include <cstdint>

namespace quoris::rdb {

enum FileCode : uint8_t {
  key_blessed = 241,  // of Redis 8.12: the next key is never evicted
  // Valkey has other opcodes with these two numbers.
  template_of_hashes = 242,  // of Redis 8.10
  key_metadata = 243,        // of Redis 8.6
  slot_info = 244,
  function = 245,
  function_of_7_0_rc = 246,
  module_data = 247,
  idle_time = 248,
  frequency = 249,
  about_the_file = 250,
  table_sizes = 251,
  expiry_ms = 252,
  expiry_s = 253,
  database = 254,
  end_of_file = 255,
};

}  // namespace quoris::rdb
