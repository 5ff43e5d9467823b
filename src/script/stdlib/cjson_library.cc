// The table `cjson`: argument checks and configuration functions.
#include <array>
#include <climits>
#include <new>

#include "script/sandbox.h"
#include "script/stdlib/cjson.h"

namespace quoris::script {

namespace {

constexpr int kJsonPrecisionMax = 14;
constexpr std::array<const char*, 3> kSwitchNames = {"off", "on", nullptr};
constexpr std::array<const char*, 4> kInvalidNumberNames = {"off", "on", "null", nullptr};

JsonOptions& json_options(lua_State* lua) {
  return *static_cast<JsonOptions*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

// Pads the arguments of a configuration function with nil, which leaves an option unchanged.
JsonOptions& begin_configuring(lua_State* lua, int arguments) {
  luaL_argcheck(lua, lua_gettop(lua) <= arguments, arguments + 1, "found too many arguments");
  lua_settop(lua, arguments);
  return json_options(lua);
}

// Sets the option from an argument and pushes its value.
int configure_integer(lua_State* lua, int index, int& option, int low, int high = INT_MAX) {
  if (!lua_isnil(lua, index)) {
    const int value = luaL_checkint(lua, index);
    if (value < low || value > high) {
      // Redis blames the first argument, whichever is wrong.
      luaL_argerror(lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", low, high));
    }
    option = value;
  }
  lua_pushinteger(lua, option);
  return 1;
}

// As above, for the first argument: a boolean or one of `names`.
int configure_switch(lua_State* lua, int& option, const char* const* names = kSwitchNames.data()) {
  if (lua_isboolean(lua, 1)) {
    option = lua_toboolean(lua, 1);
  } else if (!lua_isnil(lua, 1)) {
    option = luaL_checkoption(lua, 1, nullptr, names);
  }
  if (option > 1) {
    lua_pushstring(lua, names[option]);
  } else {
    lua_pushboolean(lua, option);
  }
  return 1;
}

int cjson_encode_sparse_array(lua_State* lua) {
  JsonOptions& options = begin_configuring(lua, 3);
  configure_switch(lua, options.sparse_convert);
  configure_integer(lua, 2, options.sparse_ratio, 0);
  configure_integer(lua, 3, options.sparse_safe, 0);
  return 3;
}

int cjson_encode_max_depth(lua_State* lua) {
  return configure_integer(lua, 1, begin_configuring(lua, 1).encode_max_depth, 1);
}

int cjson_decode_max_depth(lua_State* lua) {
  return configure_integer(lua, 1, begin_configuring(lua, 1).decode_max_depth, 1);
}

int cjson_encode_number_precision(lua_State* lua) {
  return configure_integer(lua, 1, begin_configuring(lua, 1).number_precision, 1,
                           kJsonPrecisionMax);
}

int cjson_encode_keep_buffer(lua_State* lua) {
  return configure_switch(lua, begin_configuring(lua, 1).keep_buffer);
}

int cjson_encode_invalid_numbers(lua_State* lua) {
  return configure_switch(lua, begin_configuring(lua, 1).encode_invalid_numbers,
                          kInvalidNumberNames.data());
}

int cjson_decode_invalid_numbers(lua_State* lua) {
  return configure_switch(lua, begin_configuring(lua, 1).decode_invalid_numbers);
}

int cjson_decode_array_with_array_mt(lua_State* lua) {
  return configure_switch(lua, begin_configuring(lua, 1).marks_arrays);
}

int cjson_encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  encode_json(lua, json_options(lua));
  return 1;
}

int cjson_decode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  decode_json(lua, json_options(lua), check_string(lua, 1));
  return 1;
}

constexpr auto kCjsonFunctions = std::to_array<luaL_Reg>({
    {"encode", cjson_encode},
    {"decode", cjson_decode},
    {"encode_sparse_array", cjson_encode_sparse_array},
    {"encode_max_depth", cjson_encode_max_depth},
    {"decode_max_depth", cjson_decode_max_depth},
    {"encode_number_precision", cjson_encode_number_precision},
    {"encode_keep_buffer", cjson_encode_keep_buffer},
    {"encode_invalid_numbers", cjson_encode_invalid_numbers},
    {"decode_invalid_numbers", cjson_decode_invalid_numbers},
    {"decode_array_with_array_mt", cjson_decode_array_with_array_mt},
    {"new", open_cjson},
});

}  // namespace

int open_cjson(lua_State* lua) {
  lua_newtable(lua);
  new (lua_newuserdata(lua, sizeof(JsonOptions))) JsonOptions();
  for (const auto& [name, function] : kCjsonFunctions) {
    lua_pushvalue(lua, -1);
    lua_pushcclosure(lua, function, 1);
    lua_setfield(lua, -3, name);
  }
  lua_pop(lua, 1);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pushliteral(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "2.1.0");  // the version whose behaviour it has
  lua_setfield(lua, -2, "_VERSION");
  return 1;
}

}  // namespace quoris::script
