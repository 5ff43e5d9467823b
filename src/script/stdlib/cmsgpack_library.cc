// The library `cmsgpack`: Lua's values as MessagePack.
//
// Source: github.com/msgpack/msgpack, spec.md; which forms are written, and how deep, as
// redis-server 7.0.15 does.
#include <algorithm>
#include <bit>
#include <climits>
#include <cmath>
#include <cstdint>
#include <string_view>

#include "script/budget.h"
#include "script/sandbox.h"

namespace quoris::script {

namespace {

constexpr int kNestingMax = 16;  // tables below are written as nil

// First bytes. Those of the small forms carry a size or a number in their lower bits.
enum Mark : uint8_t {
  small_map = 0x80,
  small_array = 0x90,
  small_text = 0xA0,
  nothing = 0xC0,
  no = 0xC2,
  yes = 0xC3,
  float32 = 0xCA,
  float64 = 0xCB,
  uint8 = 0xCC,  // and those of 2, 4 and 8 bytes behind it
  int8 = 0xD0,   // likewise
  text8 = 0xD9,  // and those of 2 and 4 bytes behind it
  array16 = 0xDC,
  array32 = 0xDD,
  map16 = 0xDE,
  map32 = 0xDF,
  negative = 0xE0,
};

// --- writing

class Packer {
 public:
  explicit Packer(lua_State* lua) : lua_(lua), meter_(lua), bytes_(lua) {}

  void push() { bytes_.push(); }

  // Writes the value on top of the stack and takes it away.
  void write(int depth) {
    meter_.spend_on_value();
    luaL_checkstack(lua_, 4, "in function mp_encode_lua_type");
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        write_text();
        break;
      case LUA_TBOOLEAN:
        mark(lua_toboolean(lua_, -1) != 0 ? yes : no);
        break;
      case LUA_TNUMBER:
        write_number(lua_tonumber(lua_, -1));
        break;
      case LUA_TTABLE:
        if (depth < kNestingMax) {
          write_table(depth);
          break;
        }
        [[fallthrough]];
      default:
        mark(nothing);
    }
    lua_pop(lua_, 1);
  }

 private:
  void mark(unsigned byte) { bytes_.append(static_cast<char>(byte)); }

  // The highest byte first.
  void put(uint64_t value, unsigned size) {
    for (unsigned i = size; i-- > 0;) bytes_.append(static_cast<char>(value >> (8 * i) & 0xFF));
  }

  void write_text() {
    size_t size = 0;
    const char* const text = lua_tolstring(lua_, -1, &size);
    if (size < 32) {
      mark(small_text | static_cast<unsigned>(size));
    } else if (size <= UINT8_MAX) {
      mark(text8);
      put(size, 1);
    } else {
      write_size(size, text8 + 1);
    }
    bytes_.append({text, size});
  }

  // In two bytes or four, behind a mark for each.
  void write_size(size_t size, unsigned mark_of_two) {
    const bool is_small = size <= UINT16_MAX;
    mark(is_small ? mark_of_two : mark_of_two + 1);
    put(size, is_small ? 2 : 4);
  }

  void write_number(lua_Number number) {
    constexpr lua_Number kEnd = 9223372036854775808.0;
    if (number >= -kEnd && number < kEnd && std::trunc(number) == number) {
      return write_integer(static_cast<int64_t>(number));
    }
    const auto half = static_cast<float>(number);
    if (half == number) {
      mark(float32);
      put(std::bit_cast<uint32_t>(half), 4);
    } else {
      mark(float64);
      put(std::bit_cast<uint64_t>(number), 8);
    }
  }

  void write_integer(int64_t number) {
    constexpr int64_t kSmallNegative = -32;
    if (number >= kSmallNegative && number <= INT8_MAX) {
      return mark(static_cast<uint8_t>(number));
    }
    const auto value = static_cast<uint64_t>(number);
    // How many bits it takes: without a sign, or with one.
    const auto bits = number >= 0 ? std::bit_width(value) : std::bit_width(~value) + 1;
    const unsigned step = bits <= 8 ? 0 : bits <= 16 ? 1 : bits <= 32 ? 2 : 3;
    mark((number >= 0 ? uint8 : int8) + step);
    put(value, 1U << step);
  }

  // Its keys are the numbers from 1 to their count.
  [[nodiscard]] bool is_array(size_t& count) {
    count = 0;
    lua_Number highest = 0;
    bool is_one = true;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      meter_.spend_on_value();
      ++count;
      const lua_Number key = lua_type(lua_, -2) == LUA_TNUMBER ? lua_tonumber(lua_, -2) : 0;
      is_one = is_one && key > 0 && key <= INT_MAX && std::trunc(key) == key;
      highest = std::max(highest, key);
    }
    return is_one && highest == static_cast<lua_Number>(count);
  }

  void write_table(int depth) {
    meter_.spend_on_scan();
    size_t count = 0;
    const bool is_list = is_array(count);
    if (count < 16) {
      mark((is_list ? small_array : small_map) | static_cast<unsigned>(count));
    } else {
      write_size(count, is_list ? array16 : map16);
    }
    if (is_list) {
      for (size_t i = 1; i <= count; ++i) {
        lua_rawgeti(lua_, -1, static_cast<int>(i));
        write(depth + 1);
      }
      return;
    }
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0;) {
      lua_pushvalue(lua_, -2);
      write(depth + 1);
      write(depth + 1);
    }
  }

  lua_State* lua_;
  WorkMeter meter_;
  ScriptBuffer bytes_;
};

int msgpack_pack(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  Packer packer(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    packer.write(0);
  }
  packer.push();
  return 1;
}

// --- reading

class Unpacker {
 public:
  Unpacker(lua_State* lua, std::string_view bytes) : lua_(lua), meter_(lua), rest_(bytes) {}

  [[nodiscard]] size_t left() const { return rest_.size(); }

  // Pushes the next value.
  void read() {
    meter_.spend_on_value();
    luaL_checkstack(lua_, 1,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const auto first = static_cast<uint8_t>(take(1).front());
    if (first < small_map) return lua_pushnumber(lua_, first);
    if (first >= negative) return lua_pushnumber(lua_, static_cast<int8_t>(first));
    if (first < small_array) return read_map(first & 15);
    if (first < small_text) return read_array(first & 15);
    if (first < nothing) return read_text(first & 31);
    read_marked(first);
  }

 private:
  [[nodiscard]] std::string_view take(size_t size) {
    if (size > rest_.size()) luaL_error(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    meter_.spend(size);
    return taken;
  }

  [[nodiscard]] uint64_t take_number(unsigned size) {
    uint64_t number = 0;
    for (const char byte : take(size)) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }

  void read_marked(uint8_t first) {
    if (first >= uint8 && first < uint8 + 4) {
      return push_integer(static_cast<int64_t>(take_number(1U << (first - uint8))));
    }
    if (first >= int8 && first < int8 + 4) {
      const unsigned size = 1U << (first - int8);
      const unsigned above = 64 - 8 * size;
      return push_integer(static_cast<int64_t>(take_number(size) << above) >> above);
    }
    if (first >= text8 && first < text8 + 3) return read_text(take_number(1U << (first - text8)));
    switch (first) {
      case nothing:
        return lua_pushnil(lua_);
      case no:
      case yes:
        return lua_pushboolean(lua_, first == yes ? 1 : 0);
      case float32:
        return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<uint32_t>(take_number(4))));
      case float64:
        return lua_pushnumber(lua_, std::bit_cast<double>(take_number(8)));
      case array16:
      case array32:
        return read_array(take_number(first == array16 ? 2 : 4));
      case map16:
      case map32:
        return read_map(take_number(first == map16 ? 2 : 4));
      default:
        luaL_error(lua_, "Bad data format in input.");
    }
  }

  void push_integer(int64_t number) { lua_pushnumber(lua_, static_cast<lua_Number>(number)); }

  void read_text(uint64_t size) {
    const std::string_view text = take(size);
    lua_pushlstring(lua_, text.data(), text.size());
  }

  // What is announced takes no memory before it has come.
  void read_array(uint64_t count) {
    luaL_checkstack(lua_, 2, "in function mp_decode_to_lua_array");
    lua_newtable(lua_);
    for (uint64_t i = 1; i <= count; ++i) {
      lua_pushnumber(lua_, static_cast<lua_Number>(i));
      read();
      lua_rawset(lua_, -3);
    }
  }

  void read_map(uint64_t count) {
    luaL_checkstack(lua_, 3, "in function mp_decode_to_lua_hash");
    lua_newtable(lua_);
    for (; count > 0; --count) {
      read();
      read();
      lua_settable(lua_, -3);
    }
  }

  lua_State* lua_;
  WorkMeter meter_;
  std::string_view rest_;
};

// Returns values up to `limit`, and before them where to go on; or all, without that, if limit and
// offset are 0.
int unpack_values(lua_State* lua, int limit, int offset) {
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, 1, &size);
  if (limit < 0 || offset < 0) {
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", offset,
                      static_cast<int>(size));
  }
  if (static_cast<size_t>(offset) > size) {
    return luaL_error(lua, "Start offset %d greater than input length %d.", offset,
                      static_cast<int>(size));
  }
  const bool takes_all = limit == 0 && offset == 0;
  const auto begin = static_cast<size_t>(offset);
  lua_settop(lua, 1);
  Unpacker unpacker(lua, std::string_view(text, size).substr(begin));
  for (int count = 0; unpacker.left() > 0 && (takes_all || count < limit); ++count) unpacker.read();
  if (!takes_all) {
    const size_t left = unpacker.left();
    lua_pushnumber(lua, left == 0 ? -1 : static_cast<lua_Number>(size - left));
    lua_insert(lua, 2);
  }
  return lua_gettop(lua) - 1;
}

int msgpack_unpack(lua_State* lua) { return unpack_values(lua, 0, 0); }

int msgpack_unpack_one(lua_State* lua) { return unpack_values(lua, 1, luaL_optint(lua, 2, 0)); }

int msgpack_unpack_limit(lua_State* lua) {
  const int limit = luaL_checkint(lua, 2);
  return unpack_values(lua, limit, luaL_optint(lua, 3, 0));
}

void set_text(lua_State* lua, const char* name, const char* text) {
  lua_pushstring(lua, text);
  lua_setfield(lua, -2, name);
}

}  // namespace

int open_cmsgpack(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, msgpack_pack);
  lua_setfield(lua, -2, "pack");
  lua_pushcfunction(lua, msgpack_unpack);
  lua_setfield(lua, -2, "unpack");
  lua_pushcfunction(lua, msgpack_unpack_one);
  lua_setfield(lua, -2, "unpack_one");
  lua_pushcfunction(lua, msgpack_unpack_limit);
  lua_setfield(lua, -2, "unpack_limit");
  set_text(lua, "_NAME", "cmsgpack");
  set_text(lua, "_VERSION", "lua-cmsgpack 0.4.0");  // which it behaves as
  set_text(lua, "_COPYRIGHT", "Quoris");
  set_text(lua, "_DESCRIPTION", "MessagePack for Lua");
  return 1;
}

}  // namespace quoris::script
