// The library `struct`: numbers and strings as the bytes of C structures.
//
// A format is a row of letters: b h l i (signed) and B H L I T (unsigned) for integers, i and I
// with a size behind them; f d; x for a byte of padding; cN for N characters; s for a string with a
// zero byte behind it; < > for the order of bytes; !N for alignment. Source:
// inf.puc-rio.br/~roberto/struct.
#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "script/budget.h"
#include "script/sandbox.h"

namespace quoris::script {

namespace {

constexpr size_t kIntegerMax = 32;  // bytes

// An option of a format, with its size and the padding before it.
struct Option {
  char letter = 0;
  size_t size = 0;
  size_t padding = 0;
};

class Format {
 public:
  Format(lua_State* lua, int index) : lua_(lua), meter_(lua) {
    size_t size = 0;
    const char* const text = luaL_checklstring(lua, index, &size);
    rest_ = text;  // as a C string
  }

  // The next option that stands for bytes; false: there is none. `at`: where it would begin.
  bool next(size_t at, Option& option) {
    while (!rest_.empty()) {
      meter_.spend_on_value();
      option = {.letter = rest_.front()};
      rest_.remove_prefix(1);
      if (is_setting(option.letter)) continue;
      option.size = size_of(option.letter);
      option.padding = padding_before(at, option);
      return true;
    }
    return false;
  }

  [[nodiscard]] bool is_big_endian() const { return is_big_endian_; }

 private:
  bool is_setting(char letter) {
    if (letter == ' ') return true;
    if (letter == '<' || letter == '>') {
      is_big_endian_ = letter == '>';
      return true;
    }
    if (letter != '!') return false;
    alignment_ = take_number(alignof(double));
    if (alignment_ == 0 || !std::has_single_bit(alignment_)) {
      luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
    }
    return true;
  }

  size_t take_number(size_t otherwise) {
    const auto is_digit = [this] { return !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; };
    if (!is_digit()) return otherwise;
    size_t number = 0;
    for (; is_digit(); rest_.remove_prefix(1)) {
      number = number * 10 + static_cast<size_t>(rest_[0] - '0');
      if (number > INT_MAX) luaL_error(lua_, "integral size overflow");
    }
    return number;
  }

  size_t size_of(char letter) {
    switch (letter) {
      case 'b':
      case 'B':
      case 'x':
        return 1;
      case 'h':
      case 'H':
        return 2;
      case 'f':
        return 4;
      case 'l':
      case 'L':
      case 'T':
      case 'd':
        return 8;
      case 's':
        return 0;
      case 'c':
        return take_number(1);
      case 'i':
      case 'I': {
        const size_t size = take_number(4);
        if (size > kIntegerMax) {
          luaL_error(lua_, "integral size %d is larger than limit of %d", static_cast<int>(size),
                     static_cast<int>(kIntegerMax));
        }
        return size;
      }
      default:
        luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", letter));
        return 0;
    }
  }

  [[nodiscard]] size_t padding_before(size_t at, const Option& option) const {
    if (option.size == 0 || option.letter == 'c') return 0;
    const size_t unit = std::min(option.size, alignment_);
    return (unit - (at & (unit - 1))) & (unit - 1);
  }

  lua_State* lua_;
  WorkMeter meter_;
  std::string_view rest_;
  bool is_big_endian_ = false;
  size_t alignment_ = 1;
};

bool is_integer(char letter) {
  return std::string_view("bBhHlLTiI").find(letter) != std::string_view::npos;
}

bool is_signed(char letter) { return letter >= 'a'; }

std::string in_order(std::string_view bytes, bool is_big_endian) {
  return is_big_endian ? std::string(bytes.rbegin(), bytes.rend()) : std::string(bytes);
}

void append_integer(ScriptBuffer& out, lua_Number number, const Option& option,
                    bool is_big_endian) {
  constexpr lua_Number kSignedEnd = 9223372036854775808.0;
  uint64_t value = 0;
  if (number >= kSignedEnd) {
    value = number < 2 * kSignedEnd ? static_cast<uint64_t>(number) : 0;
  } else if (number >= -kSignedEnd) {
    value = static_cast<uint64_t>(static_cast<int64_t>(number));
  } else {
    value = uint64_t{1} << 63;
  }
  std::array<char, kIntegerMax> bytes = {};
  for (size_t i = 0; i < option.size; ++i, value >>= 8) bytes[i] = static_cast<char>(value & 0xFF);
  out.append(in_order({bytes.data(), option.size}, is_big_endian));
}

template <class Float>
void append_float(ScriptBuffer& out, Float value, bool is_big_endian) {
  std::array<char, sizeof value> bytes = {};
  std::memcpy(bytes.data(), &value, sizeof value);
  out.append(in_order({bytes.data(), bytes.size()}, is_big_endian));
}

int struct_pack(lua_State* lua) {
  Format format(lua, 1);
  int argument = 2;
  lua_pushnil(lua);  // what is missing is nil
  ScriptBuffer out(lua);
  Option option;
  while (format.next(out.size(), option)) {
    for (size_t i = 0; i < option.padding; ++i) out.append('\0');
    if (option.letter == 'x') {
      out.append('\0');
    } else if (is_integer(option.letter)) {
      append_integer(out, luaL_checknumber(lua, argument++), option, format.is_big_endian());
    } else if (option.letter == 'f') {
      append_float(out, static_cast<float>(luaL_checknumber(lua, argument++)),
                   format.is_big_endian());
    } else if (option.letter == 'd') {
      append_float(out, luaL_checknumber(lua, argument++), format.is_big_endian());
    } else {
      size_t size = 0;
      const char* const text = luaL_checklstring(lua, argument++, &size);
      luaL_argcheck(lua, size >= option.size, argument, "string too short");
      out.append({text, option.size == 0 ? size : option.size});
      if (option.letter == 's') out.append('\0');
    }
  }
  out.push();
  return 1;
}

lua_Number read_integer(std::string_view bytes, char letter, bool is_big_endian) {
  uint64_t value = 0;
  const std::string ordered = in_order(bytes, is_big_endian);
  const size_t size = std::min(ordered.size(), sizeof value);
  for (size_t i = 0; i < size; ++i) {
    value |= uint64_t{static_cast<unsigned char>(ordered[i])} << (8 * i);
  }
  if (!is_signed(letter)) return static_cast<lua_Number>(value);
  if (size > 0 && size < sizeof value && (value >> (8 * size - 1)) != 0) {
    value |= ~uint64_t{0} << (8 * size);
  }
  return static_cast<lua_Number>(static_cast<int64_t>(value));
}

template <class Float>
lua_Number read_float(std::string_view bytes, bool is_big_endian) {
  Float value = 0;
  std::memcpy(&value, in_order(bytes, is_big_endian).data(), sizeof value);
  return value;
}

// Pushes what the option stands for. Returns how many bytes it took.
size_t read_option(lua_State* lua, const Option& option, std::string_view data,
                   bool is_big_endian) {
  const std::string_view bytes = data.substr(0, option.size);
  if (is_integer(option.letter)) {
    lua_pushnumber(lua, read_integer(bytes, option.letter, is_big_endian));
  } else if (option.letter == 'f') {
    lua_pushnumber(lua, read_float<float>(bytes, is_big_endian));
  } else if (option.letter == 'd') {
    lua_pushnumber(lua, read_float<double>(bytes, is_big_endian));
  } else if (option.letter == 's') {
    const size_t end = data.find('\0');
    if (end == std::string_view::npos) luaL_error(lua, "unfinished string in data");
    lua_pushlstring(lua, data.data(), end);
    return end + 1;
  } else if (option.letter == 'c') {
    size_t size = option.size;
    if (size == 0) {
      if (lua_gettop(lua) < 3 || lua_isnumber(lua, -1) == 0) {
        luaL_error(lua, "format 'c0' needs a previous size");
      }
      const lua_Number given = lua_tonumber(lua, -1);
      lua_pop(lua, 1);
      luaL_argcheck(lua, given >= 0 && given <= static_cast<lua_Number>(data.size()), 2,
                    "data string too short");
      size = static_cast<size_t>(given);
    }
    lua_pushlstring(lua, data.data(), size);
    return size;
  }
  return option.size;
}

int struct_unpack(lua_State* lua) {
  Format format(lua, 1);
  size_t size = 0;
  const char* const text = luaL_checklstring(lua, 2, &size);
  const std::string_view data(text, size);
  const lua_Integer begin = luaL_optinteger(lua, 3, 1);
  luaL_argcheck(lua, begin != 0, 3, "offset must be 1 or greater");
  auto at = static_cast<size_t>(begin - 1);
  lua_settop(lua, 2);
  Option option;
  while (format.next(at, option)) {
    luaL_argcheck(lua, at <= size && option.padding + option.size <= size - at, 2,
                  "data string too short");
    at += option.padding;
    luaL_checkstack(lua, 2, "too many results");
    at += read_option(lua, option, data.substr(at), format.is_big_endian());
  }
  lua_pushnumber(lua, static_cast<lua_Number>(at + 1));
  return lua_gettop(lua) - 2;
}

int struct_size(lua_State* lua) {
  Format format(lua, 1);
  size_t total = 0;
  Option option;
  while (format.next(total, option)) {
    luaL_argcheck(lua, option.letter != 's', 1, "option 's' has no fixed size");
    luaL_argcheck(lua, option.letter != 'c' || option.size != 0, 1,
                  "option 'c0' has no fixed size");
    total += option.padding + option.size;
  }
  lua_pushnumber(lua, static_cast<lua_Number>(total));
  return 1;
}

}  // namespace

int open_struct(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, struct_pack);
  lua_setfield(lua, -2, "pack");
  lua_pushcfunction(lua, struct_unpack);
  lua_setfield(lua, -2, "unpack");
  lua_pushcfunction(lua, struct_size);
  lua_setfield(lua, -2, "size");
  return 1;
}

}  // namespace quoris::script
