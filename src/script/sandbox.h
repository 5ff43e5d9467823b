// What scripts find in their world: Lua's own functions without those that reach the process, the
// libraries that Redis has, the table `redis`, and nothing that one script could change for the
// next.
//
// A table that is read-only is an empty one in front of the real one, which no function gives away.
// Source: redis.io, "Sandbox context and execution environment"; names and errors as redis-server
// 7.0.15 has them.
#pragma once

#include <string_view>

#include "script/lua.h"

namespace quoris::script {

// Fills a new interpreter. Returns the reference of the real table of globals, for KEYS and ARGV.
[[nodiscard]] int open_sandbox(lua_State* lua, std::string_view redis_version);

// What a library finds while it loads, and nothing else: a table `redis` with register_function.
// Returns the reference of these globals.
[[nodiscard]] int open_loading_api(lua_State* lua, std::string_view redis_version);

// Shows other globals from now on, by the reference that one of the above has returned.
void show_globals(lua_State* lua, int reference);

// What Lua calls when a script fails: makes the error a table with `err`, `source` and `line`.
int on_script_error(lua_State* lua);

// --- parts

// Turns the table of open_redis_api() or open_registration_api(), on top of the stack, into
// Valkey's table `server`.
void add_valkey_fields(lua_State* lua);

// Each leaves its library's table on the stack.
int open_redis_api(lua_State* lua, std::string_view redis_version);
int open_registration_api(lua_State* lua, std::string_view redis_version);
int open_cjson(lua_State* lua);
int open_bit(lua_State* lua);
int open_struct(lua_State* lua);
int open_cmsgpack(lua_State* lua);

// Each replaces functions of one of Lua's libraries by ones that can be interrupted.
void replace_string_functions(lua_State* lua);
void replace_table_functions(lua_State* lua);
void replace_coroutine_functions(lua_State* lua);

// Replaces a native function of a library (null: a global) by `wrapper`, whose upvalue it becomes.
void wrap_function(lua_State* lua, const char* library, const char* name, lua_CFunction wrapper);

// For a wrapper: runs the replaced function in the wrapper's stack frame. REQUIRES: the replaced
// function uses no upvalues.
int run_original(lua_State* lua);

}  // namespace quoris::script
