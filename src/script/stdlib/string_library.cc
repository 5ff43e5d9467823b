// Interruptible replacements for the functions of Lua's `string` library that can run for long.
//
// Source: Lua 5.1 Reference Manual, 5.4; results and error texts as in redis-server 7.0.15.
#include <algorithm>
#include <array>
#include <cctype>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "base/text.h"
#include "script/budget.h"
#include "script/sandbox.h"
#include "script/stdlib/pattern.h"

namespace quoris::script {

namespace {

// The offset for the optional argument `init`, which counts from 1, or from the end if negative.
size_t search_start(lua_State* lua, size_t size) {
  const lua_Integer init = luaL_optinteger(lua, 3, 1);
  const auto end = static_cast<lua_Integer>(size);
  return static_cast<size_t>(std::clamp<lua_Integer>(init < 0 ? end + init : init - 1, 0, end));
}

int push_not_found(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

int push_range(lua_State* lua, size_t begin, size_t end) {
  lua_pushnumber(lua, static_cast<lua_Number>(begin + 1));
  lua_pushnumber(lua, static_cast<lua_Number>(end));
  return 2;
}

// Searches overlapping windows, each in linear time.
int find_plain(lua_State* lua, std::string_view subject, std::string_view needle, size_t start) {
  WorkMeter meter(lua);
  const size_t stride = std::max(WorkMeter::kUnitsPerPoll, needle.size());
  for (size_t at = start; at + needle.size() <= subject.size(); at += stride) {
    const std::string_view window = subject.substr(at, stride + needle.size());
    const void* const found = memmem(window.data(), window.size(), needle.data(), needle.size());
    if (found != nullptr) {
      const auto begin = static_cast<size_t>(static_cast<const char*>(found) - subject.data());
      meter.spend(begin - at + needle.size());
      return push_range(lua, begin, begin + needle.size());
    }
    meter.spend(window.size());
  }
  return push_not_found(lua);
}

// string.find if `returns_range`, otherwise string.match.
int find_first_match(lua_State* lua, bool returns_range) {
  const std::string_view subject = check_string(lua, 1);
  const std::string_view pattern = check_string(lua, 2);
  const size_t start = search_start(lua, subject.size());
  if (returns_range &&
      (lua_toboolean(lua, 4) != 0 || std::strpbrk(pattern.data(), "^$*+?.([%-") == nullptr)) {
    return find_plain(lua, subject, pattern, start);
  }
  const bool is_anchored = pattern.starts_with('^');
  PatternMatcher matcher(lua, subject, pattern.data() + (is_anchored ? 1 : 0));
  if (!matcher.find(start, is_anchored ? start : subject.size())) return push_not_found(lua);
  if (!returns_range) return matcher.push_captures();
  const int pushed = push_range(lua, matcher.begin(), matcher.end());
  return pushed + (matcher.has_captures() ? matcher.push_captures() : 0);
}

int string_find(lua_State* lua) { return find_first_match(lua, true); }

int string_match(lua_State* lua) { return find_first_match(lua, false); }

// Upvalues: the subject, the pattern, the offset at which to continue.
int next_match(lua_State* lua) {
  const std::string_view subject = check_string(lua, lua_upvalueindex(1));
  PatternMatcher matcher(lua, subject, lua_tostring(lua, lua_upvalueindex(2)));
  const auto start = static_cast<size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
  if (!matcher.find(start, subject.size())) return 0;
  lua_pushnumber(lua, static_cast<lua_Number>(std::max(matcher.end(), matcher.begin() + 1)));
  lua_replace(lua, lua_upvalueindex(3));
  return matcher.push_captures();
}

int string_gmatch(lua_State* lua) {
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

constexpr int kReplacementIndex = 3;  // among the arguments of gsub

// Expands "%0" to "%9" in a replacement string.
void append_template(lua_State* lua, PatternMatcher& matcher, ScriptBuffer& out) {
  const std::string_view text = check_string(lua, kReplacementIndex);
  WorkMeter meter(lua);
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out.append(text[i]);
      continue;
    }
    meter.spend_on_value();
    const char escaped = ++i < text.size() ? text[i] : '\0';
    if (escaped == '0') {
      out.append(matcher.matched());
    } else if (escaped >= '1' && escaped <= '9') {
      matcher.push_capture(static_cast<size_t>(escaped - '1'));
      out.append(check_string(lua, -1));
      lua_pop(lua, 1);
    } else {
      out.append(escaped);
    }
  }
}

void append_replacement(lua_State* lua, PatternMatcher& matcher, ScriptBuffer& out) {
  if (lua_isstring(lua, kReplacementIndex) != 0) return append_template(lua, matcher, out);
  WorkMeter(lua).spend_on_scan();
  if (lua_istable(lua, kReplacementIndex)) {
    matcher.push_capture(0);
    lua_gettable(lua, kReplacementIndex);
  } else {
    lua_pushvalue(lua, kReplacementIndex);
    lua_call(lua, matcher.push_captures(), 1);
  }
  if (lua_toboolean(lua, -1) == 0) {
    out.append(matcher.matched());
  } else if (lua_isstring(lua, -1) != 0) {
    out.append(check_string(lua, -1));
  } else {
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  }
  lua_pop(lua, 1);
}

int string_gsub(lua_State* lua) {
  const std::string_view subject = check_string(lua, 1);
  const std::string_view pattern = check_string(lua, 2);
  const int64_t count_max = lua_isnoneornil(lua, 4) ? INT64_MAX : luaL_checkint(lua, 4);
  luaL_argcheck(lua,
                lua_isstring(lua, kReplacementIndex) != 0 || lua_istable(lua, kReplacementIndex) ||
                    lua_isfunction(lua, kReplacementIndex),
                kReplacementIndex, "string/function/table expected");
  const bool is_anchored = pattern.starts_with('^');
  PatternMatcher matcher(lua, subject, pattern.data() + (is_anchored ? 1 : 0));
  ScriptBuffer out(lua);
  int64_t count = 0;
  size_t copied = 0;  // the subject up to here is in the output
  const size_t last = is_anchored ? 0 : subject.size();
  for (size_t at = 0; count < count_max && matcher.find(at, last); ++count) {
    out.append(subject.substr(copied, matcher.begin() - copied));
    append_replacement(lua, matcher, out);
    copied = matcher.end();
    at = std::max(copied, matcher.begin() + 1);
  }
  out.append(subject.substr(copied));
  out.push();
  lua_pushnumber(lua, static_cast<lua_Number>(count));
  return 2;
}

int string_rep(lua_State* lua) {
  const std::string_view text = check_string(lua, 1);
  const auto count = static_cast<size_t>(std::max(0, luaL_checkint(lua, 2)));
  const bool overflows = count > 0 && text.size() > SIZE_MAX / count;
  const size_t size = overflows ? SIZE_MAX : text.size() * count;
  ScriptBuffer out(lua);
  out.reserve(size);
  if (size > 0) out.append(text);
  while (out.size() < size) out.append(out.view().substr(0, size - out.size()));
  out.push();
  return 1;
}

// Returns a string as long as the argument, whose bytes are `byte_at(argument, offset)`.
template <class ByteAt>
int map_bytes(lua_State* lua, const ByteAt& byte_at) {
  const std::string_view text = check_string(lua, 1);
  ScriptBuffer out(lua);
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) out.append(byte_at(text, i));
  out.push();
  return 1;
}

int string_lower(lua_State* lua) {
  return map_bytes(lua, [](std::string_view text, size_t i) { return lower(text[i]); });
}

int string_upper(lua_State* lua) {
  return map_bytes(lua, [](std::string_view text, size_t i) {
    return static_cast<char>(std::toupper(static_cast<unsigned char>(text[i])));
  });
}

int string_reverse(lua_State* lua) {
  return map_bytes(lua, [](std::string_view text, size_t i) { return text[text.size() - 1 - i]; });
}

constexpr auto kStringFunctions = std::to_array<luaL_Reg>({
    {"find", string_find},
    {"match", string_match},
    {"gmatch", string_gmatch},
    {"gfind", string_gmatch},
    {"gsub", string_gsub},
    {"rep", string_rep},
    {"lower", string_lower},
    {"upper", string_upper},
    {"reverse", string_reverse},
    {nullptr, nullptr},
});

}  // namespace

void replace_string_functions(lua_State* lua) {
  luaL_register(lua, LUA_STRLIBNAME, kStringFunctions.data());
  lua_pop(lua, 1);
}

}  // namespace quoris::script
