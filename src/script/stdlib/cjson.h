// The library `cjson`: Lua values as JSON.
//
// Output, accepted input and error texts are those of redis-server 7.0.15, which bundles Lua CJSON
// 2.1.0. Unlike that library, this one stays within the script's memory limit, can be interrupted,
// and keeps no buffer between calls.
// Sources: RFC 8259; the Lua CJSON 2.1.0 manual.
#pragma once

#include <string_view>

#include "script/lua.h"

namespace quoris::script {

// What the library's configuration functions set. As in Redis, it outlives the script.
struct JsonOptions {
  // Values of encode_invalid_numbers: how NaN and infinities are written.
  static constexpr int kReject = 0;
  static constexpr int kAsText = 1;
  static constexpr int kAsNull = 2;

  // An array is too sparse if its highest index exceeds both `sparse_safe` and `sparse_ratio`
  // times the number of its elements. It is then an error, or an object with `sparse_convert`.
  int sparse_convert = 0;
  int sparse_ratio = 2;  // 0: no array is too sparse
  int sparse_safe = 10;
  int encode_max_depth = 1000;
  int decode_max_depth = 1000;
  int number_precision = 14;
  int keep_buffer = 1;  // has no effect
  int encode_invalid_numbers = kReject;
  int decode_invalid_numbers = 1;  // accept all that strtod() accepts
  int marks_arrays = 0;            // decode_array_with_array_mt, of Redis 8
};

// A table whose metatable has this field is encoded as an array, even if it is empty.
inline constexpr const char* kJsonArrayMark = "__is_cjson_array";

// Pushes the JSON text of the value on top of the stack.
void encode_json(lua_State* lua, const JsonOptions& options);

// Pushes the value of a JSON text. REQUIRES: a zero byte follows `text`.
void decode_json(lua_State* lua, const JsonOptions& options, std::string_view text);

}  // namespace quoris::script
