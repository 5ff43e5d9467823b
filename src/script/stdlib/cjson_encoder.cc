// cjson.encode.
#include <algorithm>
#include <array>
#include <charconv>
#include <climits>
#include <cmath>
#include <cstdint>

#include "script/budget.h"
#include "script/stdlib/cjson.h"

namespace quoris::script {

namespace {

// For each byte, the letter behind the backslash of its escape; 0 if the byte is written as it is.
constexpr std::array<char, 256> kJsonEscapes = [] {
  std::array<char, 256> letters = {};
  for (size_t byte = 0; byte < ' '; ++byte) letters[byte] = 'u';
  letters[0x7F] = 'u';
  constexpr std::string_view kBytes = "\b\t\n\f\r\"/\\";
  constexpr std::string_view kLetters = "btnfr\"/\\";
  for (size_t i = 0; i < kBytes.size(); ++i) letters[static_cast<uint8_t>(kBytes[i])] = kLetters[i];
  return letters;
}();

class JsonEncoder {
 public:
  JsonEncoder(lua_State* lua, const JsonOptions& options)
      : lua_(lua), options_(options), meter_(lua), out_(lua) {}

  void encode() {
    write_top(0);
    out_.push();
  }

 private:
  // Writes the value on top of the stack, which is nested in `depth` tables.
  void write_top(int depth) {
    meter_.spend_on_value();
    const int type = lua_type(lua_, -1);
    if (type == LUA_TSTRING) return write_string(check_string(lua_, -1));
    if (type == LUA_TNUMBER) return write_number(-1);
    if (type == LUA_TTABLE) return write_table(depth + 1);
    if (type == LUA_TBOOLEAN) return out_.append(lua_toboolean(lua_, -1) != 0 ? "true" : "false");
    const bool is_null = type == LUA_TLIGHTUSERDATA && lua_touserdata(lua_, -1) == nullptr;
    if (type != LUA_TNIL && !is_null) reject(-1, "type not supported");
    out_.append("null");
  }

  void reject(int index, const char* reason) {
    luaL_error(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, index), reason);
  }

  void write_string(std::string_view text) {
    out_.reserve(text.size() + 2);
    out_.append('"');
    while (!text.empty()) {
      const size_t end = std::min(text.size(), WorkMeter::kUnitsPerPoll);
      const char* const bytes = text.data();
      const char* const escapes = kJsonEscapes.data();
      size_t taken = 0;
      while (taken < end && escapes[static_cast<uint8_t>(bytes[taken])] == 0) ++taken;
      out_.append(text.substr(0, taken));
      if (taken < end) write_escape(static_cast<uint8_t>(bytes[taken++]));
      text.remove_prefix(taken);
    }
    out_.append('"');
  }

  void write_escape(uint8_t byte) {
    constexpr std::string_view kHexDigits = "0123456789abcdef";
    const std::array<char, 6> escape = {'\\', kJsonEscapes[byte],    '0',
                                        '0',  kHexDigits[byte >> 4], kHexDigits[byte & 15]};
    out_.append({escape.data(), escape[1] == 'u' ? escape.size() : 2});
  }

  void write_number(int index) {
    const lua_Number number = lua_tonumber(lua_, index);
    if (out_.append_integer(number, options_.number_precision)) return;
    if (!std::isfinite(number)) {
      const int mode = options_.encode_invalid_numbers;
      if (mode == JsonOptions::kReject) reject(index, "must not be NaN or Inf");
      if (mode == JsonOptions::kAsNull) return out_.append("null");
      if (std::isnan(number)) return out_.append("nan");  // whatever its sign
    }
    std::array<char, 32> text = {};
    const auto written = std::to_chars(text.data(), text.data() + text.size(), number,
                                       std::chars_format::general, options_.number_precision);
    out_.append({text.data(), static_cast<size_t>(written.ptr - text.data())});
  }

  void write_table(int depth) {
    // The size of Lua's stack bounds the recursion, whatever the option says.
    if (depth > options_.encode_max_depth || lua_checkstack(lua_, 3) == 0) {
      luaL_error(lua_, "Cannot serialise, excessive nesting (%d)", depth);
    }
    meter_.spend_on_scan();
    const bool is_marked = is_marked_as_array();
    const int64_t length = is_marked ? static_cast<int64_t>(lua_objlen(lua_, -1)) : array_length();
    if (length == 0 && !is_marked) return write_object(depth);
    out_.append('[');
    for (int64_t i = 1; i <= length; ++i) {
      if (i > 1) out_.append(',');
      lua_rawgeti(lua_, -1, static_cast<int>(i));
      write_top(depth);
      lua_pop(lua_, 1);
    }
    out_.append(']');
  }

  bool is_marked_as_array() {
    if (luaL_getmetafield(lua_, -1, kJsonArrayMark) == 0) return false;
    const bool is_marked = lua_toboolean(lua_, -1) != 0;
    lua_pop(lua_, 1);
    return is_marked;
  }

  // The highest index of the table on top; 0 if the table is written as an object.
  int64_t array_length() {
    int64_t highest = 0;
    int64_t count = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; ++count) {
      meter_.spend_on_value();
      lua_pop(lua_, 1);
      const lua_Number key = lua_type(lua_, -1) == LUA_TNUMBER ? lua_tonumber(lua_, -1) : 0;
      if (key < 1 || key > INT_MAX || std::trunc(key) != key) {
        lua_pop(lua_, 1);
        return 0;
      }
      highest = std::max(highest, static_cast<int64_t>(key));
    }
    const bool is_too_sparse = options_.sparse_ratio > 0 && highest > options_.sparse_safe &&
                               highest > count * options_.sparse_ratio;
    if (!is_too_sparse) return highest;
    if (options_.sparse_convert == 0) reject(-1, "excessively sparse array");
    return 0;
  }

  void write_object(int depth) {
    out_.append('{');
    bool is_first = true;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      if (!is_first) out_.append(',');
      is_first = false;
      write_key(-2);
      out_.append(':');
      write_top(depth);
    }
    out_.append('}');
  }

  void write_key(int index) {
    const int type = lua_type(lua_, index);
    if (type == LUA_TSTRING) return write_string(check_string(lua_, index));
    if (type != LUA_TNUMBER) reject(index, "table key must be a number or string");
    out_.append('"');
    write_number(index);
    out_.append('"');
  }

  lua_State* lua_;
  const JsonOptions& options_;
  WorkMeter meter_;
  ScriptBuffer out_;
};

}  // namespace

void encode_json(lua_State* lua, const JsonOptions& options) { JsonEncoder(lua, options).encode(); }

}  // namespace quoris::script
