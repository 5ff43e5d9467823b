// Interruptible replacements for the functions of Lua's `table` library that can run for long.
//
// A small table can make them run for minutes: its length may be huge if it has holes, and its
// elements may all be the same long string.
// Source: Lua 5.1 Reference Manual, 5.5; results and error texts as in redis-server 7.0.15.
#include <algorithm>
#include <array>
#include <climits>
#include <cmath>
#include <cstdint>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "script/budget.h"
#include "script/sandbox.h"

namespace quoris::script {

namespace {

constexpr int kLuaNumberDigits = 14;  // of tostring()

// The length of the first argument, limited so that the next index is an `int` too.
int checked_length(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  return static_cast<int>(std::min<size_t>(lua_objlen(lua, 1), INT_MAX - 1));
}

// Fills the element at `hole` from its neighbour, and so on, until the hole is at `target`.
void move_hole(lua_State* lua, int hole, int target) {
  WorkMeter meter(lua);
  const int step = target < hole ? -1 : 1;
  for (; hole != target; hole += step) {
    meter.spend_on_value();
    lua_rawgeti(lua, 1, hole + step);
    lua_rawseti(lua, 1, hole);
  }
}

int table_insert(lua_State* lua) {
  const int end = checked_length(lua) + 1;
  const int count = lua_gettop(lua);
  if (count != 2 && count != 3) return luaL_error(lua, "wrong number of arguments to 'insert'");
  const int position = count == 2 ? end : luaL_checkint(lua, 2);
  if (position < end) move_hole(lua, end, position);
  lua_rawseti(lua, 1, position);
  return 0;
}

int table_remove(lua_State* lua) {
  const int last = checked_length(lua);
  const int position = luaL_optint(lua, 2, last);
  if (position < 1 || position > last) return 0;
  lua_rawgeti(lua, 1, position);
  move_hole(lua, position, last);
  lua_pushnil(lua);
  lua_rawseti(lua, 1, last);
  return 1;
}

int table_concat(lua_State* lua) {
  const std::string_view separator = lua_isnoneornil(lua, 2) ? "" : check_string(lua, 2);
  const int length = checked_length(lua);
  const int first = luaL_optint(lua, 3, 1);
  const int last = luaL_optint(lua, 4, length);
  WorkMeter meter(lua);
  ScriptBuffer out(lua);
  for (int64_t i = first; i <= last; ++i) {
    meter.spend_on_value();
    lua_rawgeti(lua, 1, static_cast<int>(i));
    if (lua_isstring(lua, -1) == 0) {
      return luaL_error(lua, "invalid value (%s) at index %d in table for 'concat'",
                        luaL_typename(lua, -1), static_cast<int>(i));
    }
    const bool is_number = lua_type(lua, -1) == LUA_TNUMBER;
    if (!is_number || !out.append_integer(lua_tonumber(lua, -1), kLuaNumberDigits)) {
      out.append(check_string(lua, -1));
    }
    lua_pop(lua, 1);
    if (i < last) out.append(separator);
  }
  out.push();
  return 1;
}

int metered_less_than(lua_State* lua) {
  WorkMeter(lua).spend_on_scan();
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

int table_foreachi(lua_State* lua) {
  meter_callback(lua, 2);
  return run_original(lua);
}

// Both return false if the value on top has another type, or if its place depends on the algorithm.
bool read_sort_key(lua_State* lua, lua_Number& key) {
  if (lua_type(lua, -1) != LUA_TNUMBER) return false;
  key = lua_tonumber(lua, -1);
  return !std::isnan(key) && !(key == 0 && std::signbit(key));
}

// The server never sets a locale, so Lua orders strings by their bytes too.
bool read_sort_key(lua_State* lua, std::string_view& key) {
  if (lua_type(lua, -1) != LUA_TSTRING) return false;
  key = check_string(lua, -1);
  return true;
}

// Sorts a table of only numbers or only strings, without a call into Lua for each comparison.
// Returns false, and changes nothing, for any other table or if memory is short.
template <class Key>
bool sort_natively(lua_State* lua) {
  WorkMeter meter(lua);
  std::vector<std::pair<Key, int>> order;  // each key with its index in the table
  const int length = checked_length(lua);
  const size_t bytes = static_cast<size_t>(length) * 3 * sizeof(order[0]);  // with growth
  const Context& context = context_of(lua);
  if (bytes > memory_left(context) || !has_spare_memory(context, bytes)) return false;
  for (int i = 1; i <= length; ++i) {
    meter.spend_on_value();
    Key key = {};
    lua_rawgeti(lua, 1, i);
    const bool is_key = read_sort_key(lua, key);
    lua_pop(lua, 1);
    if (!is_key) return false;
    order.emplace_back(key, i);
  }
  std::sort(order.begin(), order.end(), [&meter](const auto& a, const auto& b) {
    meter.spend_on_value();
    if constexpr (!std::is_arithmetic_v<Key>) meter.spend(std::min(a.first.size(), b.first.size()));
    return a.first < b.first;
  });
  // Rotates each cycle of the permutation. A filled place has the source 0.
  for (int first = 1; first <= length; ++first) {
    if (order[static_cast<size_t>(first) - 1].second == 0) continue;
    lua_rawgeti(lua, 1, first);
    for (int place = first, source = 0; source != first; place = source) {
      meter.spend_on_value();
      source = std::exchange(order[static_cast<size_t>(place) - 1].second, 0);
      if (source != first) lua_rawgeti(lua, 1, source);
      lua_rawseti(lua, 1, place);
    }
  }
  return true;
}

// Keeps Lua's algorithm wherever scripts can see how it orders equal elements.
int table_sort(lua_State* lua) {
  if (lua_istable(lua, 1) && lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    if (sort_natively<lua_Number>(lua) || sort_natively<std::string_view>(lua)) return 0;
    lua_pushcfunction(lua, metered_less_than);
  } else {
    meter_callback(lua, 2);
  }
  return run_original(lua);
}

constexpr auto kTableFunctions = std::to_array<luaL_Reg>({
    {"insert", table_insert},
    {"remove", table_remove},
    {"concat", table_concat},
    {"sort", table_sort},
    {"foreachi", table_foreachi},
});

}  // namespace

void replace_table_functions(lua_State* lua) {
  for (const auto& [name, function] : kTableFunctions) {
    wrap_function(lua, LUA_TABLIBNAME, name, function);
  }
}

}  // namespace quoris::script
