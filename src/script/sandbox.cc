#include "script/sandbox.h"

#include <array>
#include <bit>
#include <climits>
#include <cmath>
#include <cstdint>

#include "script/budget.h"
#include "script/context.h"
#include "script/source.h"

namespace quoris::script {

namespace {

constexpr const char* kReadonly = "Attempt to modify a readonly table";

// Keys in the metatable of a protected table. They are light userdata, which no script can make.
// They are not addresses: Lua hashes those, and its garbage collection would differ between runs.
constexpr uintptr_t kReal = 1;            // the table with the content
constexpr uintptr_t kShownMetatable = 2;  // what getmetatable() says; nil if there is nothing

// As many values as Lua's stack holds.
constexpr int64_t kUnpackedMax = 8'000;

void push_key(lua_State* lua, uintptr_t key) {
  lua_pushlightuserdata(lua, std::bit_cast<void*>(key));
}

// --- protected tables

// The content of the protected table at `index`, or nothing: it is another value.
bool push_real(lua_State* lua, int index) {
  if (lua_istable(lua, index) == 0 || lua_getmetatable(lua, index) == 0) return false;
  push_key(lua, kReal);
  lua_rawget(lua, -2);
  lua_remove(lua, -2);
  if (lua_istable(lua, -1) != 0) return true;
  lua_pop(lua, 1);
  return false;
}

int refuse_write(lua_State* lua) { return luaL_error(lua, kReadonly); }

// Takes the place of the table on top. `shown`: index of what getmetatable() is to say; 0: nil.
void protect(lua_State* lua, int shown = 0) {
  const int real = lua_gettop(lua);
  lua_newtable(lua);
  lua_createtable(lua, 0, 4);
  push_key(lua, kReal);
  lua_pushvalue(lua, real);
  lua_rawset(lua, -3);
  if (shown != 0) {
    push_key(lua, kShownMetatable);
    lua_pushvalue(lua, shown);
    lua_rawset(lua, -3);
  }
  lua_pushvalue(lua, real);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, refuse_write);
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, -2);
  lua_replace(lua, real);
}

// --- functions in front of Lua's own ones, which are their first upvalue

int write_first(lua_State* lua) {
  if (push_real(lua, 1)) {
    lua_pushstring(lua, kReadonly);  // without a line, as it comes from within a function
    return lua_error(lua);
  }
  return run_original(lua);
}

int read_first(lua_State* lua) {
  if (push_real(lua, 1)) lua_replace(lua, 1);
  return run_original(lua);
}

int for_each_entry(lua_State* lua) {
  meter_callback(lua, 2);
  return read_first(lua);
}

int collect_garbage(lua_State* lua) {
  // How the collector works is not a script's to say.
  const std::string_view option = luaL_optstring(lua, 1, "collect");
  const bool is_tuning =
      option == "stop" || option == "restart" || option == "setpause" || option == "setstepmul";
  if (!is_tuning) return run_original(lua);
  lua_pushinteger(lua, 0);
  return 1;
}

int unpack_table(lua_State* lua) {
  const int64_t first = luaL_optint(lua, 2, 1);
  const int64_t last = lua_isnoneornil(lua, 3) ? static_cast<int64_t>(lua_objlen(lua, 1))
                                               : int64_t{luaL_checkint(lua, 3)};
  if (last - first >= kUnpackedMax) return luaL_error(lua, "too many results to unpack");
  return run_original(lua);
}

// Upvalues: Lua's next(), ours.
int each_pair(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const bool is_protected = push_real(lua, 1);
  if (is_protected) lua_pop(lua, 1);
  lua_pushvalue(lua, lua_upvalueindex(is_protected ? 2 : 1));
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

// Upvalue: what it says of strings.
int get_metatable(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (lua_type(lua, 1) == LUA_TSTRING) {
    lua_pushvalue(lua, lua_upvalueindex(1));
    return 1;
  }
  if (lua_getmetatable(lua, 1) == 0) {
    lua_pushnil(lua);
    return 1;
  }
  if (push_real(lua, 1)) {
    lua_pop(lua, 1);
    push_key(lua, kShownMetatable);
    lua_rawget(lua, -2);
    return 1;
  }
  luaL_getmetafield(lua, 1, "__metatable");
  return 1;
}

// --- code from strings

int load_failed(lua_State* lua) {
  if (context_of(lua).is_killed) poll_host(lua);  // a kill is not a syntax error
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int load_string(lua_State* lua) {
  const std::string_view code = check_string(lua, 1);
  return compile(lua, code, luaL_optstring(lua, 2, code.data())) ? 1 : load_failed(lua);
}

int load_function(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  return compile_pieces(lua, 1, luaL_optstring(lua, 2, "=(load)")) ? 1 : load_failed(lua);
}

// --- errors

int refuse_unknown_global(lua_State* lua) {
  // The name is a number or a string, as nothing else gets here by itself.
  const char* name = lua_tostring(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    name == nullptr ? luaL_typename(lua, 2) : name);
}

// As Lua's, but an error's table becomes its text.
int protected_call(lua_State* lua) {
  luaL_checkany(lua, 1);
  lua_pushboolean(lua, 1);
  lua_insert(lua, 1);
  if (lua_pcall(lua, lua_gettop(lua) - 2, LUA_MULTRET, 0) == 0) return lua_gettop(lua);
  if (lua_istable(lua, -1) != 0) {
    lua_getfield(lua, -1, "err");
    if (lua_isstring(lua, -1) == 0) lua_pop(lua, 1);
  }
  lua_pushboolean(lua, 0);
  lua_insert(lua, -2);
  return 2;
}

// Upvalue: the script's error handler. It is skipped after a kill: Lua disables the hook while the
// hook raises an error, so nothing could stop the handler.
int handle_unless_killed(lua_State* lua) {
  if (context_of(lua).is_killed) return 1;
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 1, 1);
  return 1;
}

int call_with_handler(lua_State* lua) {
  if (lua_isfunction(lua, 2)) {
    lua_settop(lua, 2);
    lua_pushcclosure(lua, handle_unless_killed, 1);
  }
  return run_original(lua);
}

// --- chance

int random_number(lua_State* lua) {
  constexpr auto kMax = static_cast<lua_Number>(ScriptRandom::kMax);
  const lua_Number part = context_of(lua).random.next() % ScriptRandom::kMax / kMax;
  const int given = lua_gettop(lua);
  if (given > 2) return luaL_error(lua, "wrong number of arguments");
  if (given == 0) {
    lua_pushnumber(lua, part);
    return 1;
  }
  const lua_Number low = given == 2 ? luaL_checkint(lua, 1) : 1;
  const lua_Number high = luaL_checkint(lua, given);
  luaL_argcheck(lua, low <= high, given, "interval is empty");
  lua_pushnumber(lua, std::floor(part * (high - low + 1)) + low);
  return 1;
}

int seed_random(lua_State* lua) {
  context_of(lua).random.seed(luaL_checkint(lua, 1));
  return 0;
}

// --- os, of which scripts get only the clock

int read_cpu_clock(lua_State* lua) {
  Host* const host = context_of(lua).host;
  lua_pushnumber(lua, host == nullptr ? 0 : host->cpu_seconds());
  return 1;
}

void open_os(lua_State* lua) {
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, read_cpu_clock);
  lua_setfield(lua, -2, "clock");
}

// --- putting it together

struct Wrapped {
  const char* library;  // null: a global
  const char* name;
  lua_CFunction wrapper;
};

constexpr auto kWrapped = std::to_array<Wrapped>({
    {nullptr, "rawset", write_first},
    {nullptr, "setmetatable", write_first},
    {nullptr, "rawget", read_first},
    {nullptr, "next", read_first},
    {nullptr, "unpack", unpack_table},
    {nullptr, "collectgarbage", collect_garbage},
    {nullptr, "xpcall", call_with_handler},
    {"table", "insert", write_first},
    {"table", "foreach", for_each_entry},
});

constexpr auto kRemoved = std::to_array<const char*>(
    {"print", "dofile", "loadfile", "getfenv", "setfenv", "newproxy", "require", "module"});

void open_library(lua_State* lua, lua_CFunction open, const char* name) {
  lua_pushcfunction(lua, open);
  lua_pushstring(lua, name);
  lua_call(lua, 1, 0);
}

void set_function(lua_State* lua, const char* name, lua_CFunction function) {
  lua_pushcfunction(lua, function);
  lua_setglobal(lua, name);
}

void replace_functions(lua_State* lua) {
  replace_string_functions(lua);
  replace_table_functions(lua);
  replace_coroutine_functions(lua);
  lua_getglobal(lua, "next");  // Lua's own, before it is wrapped
  for (const auto& [library, name, wrapper] : kWrapped) wrap_function(lua, library, name, wrapper);
  lua_getglobal(lua, "next");
  lua_pushcclosure(lua, each_pair, 2);
  lua_setglobal(lua, "pairs");
  for (const char* name : kRemoved) {
    lua_pushnil(lua);
    lua_setglobal(lua, name);
  }
  set_function(lua, "pcall", protected_call);
  set_function(lua, "load", load_function);
  set_function(lua, "loadstring", load_string);
  set_function(lua, "__redis__err__handler", on_script_error);
  lua_getglobal(lua, "math");
  lua_pushcfunction(lua, random_number);
  lua_setfield(lua, -2, "random");
  lua_pushcfunction(lua, seed_random);
  lua_setfield(lua, -2, "randomseed");
  lua_pop(lua, 1);
}

// Each library gets a protected table in its place.
void protect_libraries(lua_State* lua) {
  for (const char* name : {"bit", "cjson", "cmsgpack", "coroutine", "math", "os", "redis", "server",
                           "string", "struct", "table"}) {
    lua_getglobal(lua, name);
    protect(lua);
    lua_setglobal(lua, name);
  }
  // Methods of strings go on by way of the real table; getmetatable() shows the protected one.
  lua_createtable(lua, 0, 1);
  lua_getglobal(lua, "string");
  lua_setfield(lua, -2, "__index");
  protect(lua);
  lua_pushcclosure(lua, get_metatable, 1);
  lua_setglobal(lua, "getmetatable");
}

// From here on the interpreter's globals are the protected table.
int protect_globals(lua_State* lua) {
  lua_createtable(lua, 0, 1);  // the metatable, as it is shown
  lua_pushcfunction(lua, refuse_unknown_global);
  lua_setfield(lua, -2, "__index");
  lua_pushvalue(lua, -1);
  protect(lua);
  const int shown = lua_gettop(lua);

  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_pushvalue(lua, shown - 1);
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, -1);
  const int reference = luaL_ref(lua, LUA_REGISTRYINDEX);
  lua_pushvalue(lua, -1);
  protect(lua, shown);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
  lua_settop(lua, 0);
  return reference;
}

}  // namespace

void wrap_function(lua_State* lua, const char* library, const char* name, lua_CFunction wrapper) {
  lua_getglobal(lua, library == nullptr ? "_G" : library);
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, wrapper, 1);
  lua_setfield(lua, -2, name);
  lua_pop(lua, 1);
}

int run_original(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

int open_sandbox(lua_State* lua, std::string_view redis_version) {
  open_library(lua, luaopen_base, "");
  open_library(lua, luaopen_table, LUA_TABLIBNAME);
  open_library(lua, luaopen_string, LUA_STRLIBNAME);
  open_library(lua, luaopen_math, LUA_MATHLIBNAME);
  open_cjson(lua);
  lua_setglobal(lua, "cjson");
  open_bit(lua);
  lua_setglobal(lua, "bit");
  open_struct(lua);
  lua_setglobal(lua, "struct");
  open_cmsgpack(lua);
  lua_setglobal(lua, "cmsgpack");
  open_os(lua);
  lua_setglobal(lua, "os");
  open_redis_api(lua, redis_version);
  lua_setglobal(lua, "redis");
  open_redis_api(lua, redis_version);
  add_valkey_fields(lua);
  lua_setglobal(lua, "server");
  lua_settop(lua, 0);
  replace_functions(lua);
  protect_libraries(lua);
  return protect_globals(lua);
}

int open_loading_api(lua_State* lua, std::string_view redis_version) {
  const auto refuse_unknown = [lua] {
    lua_createtable(lua, 0, 1);
    lua_pushcfunction(lua, refuse_unknown_global);
    lua_setfield(lua, -2, "__index");
    lua_setmetatable(lua, -2);
  };
  lua_createtable(lua, 0, 1);
  open_registration_api(lua, redis_version);
  refuse_unknown();
  protect(lua);
  lua_setfield(lua, -2, "redis");
  open_registration_api(lua, redis_version);
  add_valkey_fields(lua);
  refuse_unknown();
  protect(lua);
  lua_setfield(lua, -2, "server");
  refuse_unknown();
  return luaL_ref(lua, LUA_REGISTRYINDEX);
}

void show_globals(lua_State* lua, int reference) {
  lua_getmetatable(lua, LUA_GLOBALSINDEX);
  lua_rawgeti(lua, LUA_REGISTRYINDEX, reference);
  push_key(lua, kReal);
  lua_pushvalue(lua, -2);
  lua_rawset(lua, -4);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 1);
}

int on_script_error(lua_State* lua) {
  lua_settop(lua, 1);
  lua_createtable(lua, 0, 4);
  if (lua_istable(lua, 1) != 0) {
    for (const char* field : {"err", "ignore_error_stats_update"}) {
      lua_pushstring(lua, field);
      lua_rawget(lua, 1);
      lua_setfield(lua, 2, field);
    }
  } else {
    lua_getglobal(lua, "tostring");
    lua_pushvalue(lua, 1);
    lua_call(lua, 1, 1);
    lua_pushliteral(lua, "ERR ");
    lua_insert(lua, -2);
    lua_concat(lua, 2);
    lua_setfield(lua, 2, "err");
  }
  // The line that raised it, or that called the function which did.
  lua_Debug where = {};
  int level = 1;
  const auto step_out = [&] {
    return lua_getstack(lua, level++, &where) != 0 && lua_getinfo(lua, "Sl", &where) != 0;
  };
  bool is_known = step_out();
  while (is_known && std::string_view(where.what) == "C") is_known = step_out();
  if (is_known) {
    lua_pushstring(lua, where.source);
    lua_setfield(lua, 2, "source");
    lua_pushinteger(lua, where.currentline);
    lua_setfield(lua, 2, "line");
  }
  return 1;
}

}  // namespace quoris::script
