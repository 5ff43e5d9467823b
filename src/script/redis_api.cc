// The table `redis` of scripts, and its Valkey counterpart `server`.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "base/chain_cap.h"
#include "base/text.h"
#include "script/budget.h"
#include "script/context.h"
#include "script/debugger.h"
#include "script/libraries.h"
#include "script/outside_lua.h"
#include "script/sandbox.h"
#include "script/sha1.h"
#include "script/shebang.h"
#include "script/values.h"

namespace quoris::script {

namespace {

// A debugger shows errors of Redis's own without their code, as Redis does.
void show_error(Debugger& debugger, std::string_view text) {
  constexpr std::string_view kCode = "ERR ";
  const bool is_plain = text.starts_with(kCode);
  debugger.note_error(is_plain ? std::string(text.substr(kCode.size())) : '-' + std::string(text));
}

// An error that didn't come as a command's reply.
void push_own_error(lua_State* lua, std::string_view text, bool is_counted = false) {
  Debugger* const debugger = context_of(lua).debugger;
  if (debugger != nullptr) [[unlikely]]
    show_error(*debugger, text);
  push_error(lua, text, is_counted);
}

int raise(lua_State* lua, std::string_view text) {
  push_own_error(lua, text);
  return lua_error(lua);
}

std::string_view text_of(lua_State* lua, int index) {
  size_t size = 0;
  const char* text = lua_tolstring(lua, index, &size);
  return {text == nullptr ? "" : text, size};
}

// Numbers keep all their digits, where Lua would keep 14.
void number_to_text(lua_State* lua, int index) {
  constexpr lua_Number kIntegerMax = 0x1p62;  // Redis 8 passes whole numbers up to here as digits
  const lua_Number number = lua_tonumber(lua, index);
  char text[kInt64TextMax + 32];
  size_t size = 0;
  const bool is_whole = std::fabs(number) <= kIntegerMax && std::trunc(number) == number;
  if (is_whole && !(number == 0 && std::signbit(number))) {
    size = format_int64(static_cast<int64_t>(number), text);
  } else {
    size = static_cast<size_t>(std::snprintf(text, sizeof text, "%.17g", number));
  }
  lua_pushlstring(lua, text, size);
  lua_replace(lua, index);
}

// The arguments of the function that runs, as views of what stays on the stack. False: an error
// stands on top.
bool take_arguments(lua_State* lua, Context& context) {
  const int count = lua_gettop(lua);
  if (count == 0) {
    push_own_error(lua, "ERR Please specify at least one argument for this redis lib call");
    return false;
  }
  context.arguments.clear();
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TNUMBER) {
      number_to_text(lua, i);
    } else if (type != LUA_TSTRING) {
      push_own_error(lua, "ERR Lua redis lib command arguments must be strings or integers");
      return false;
    }
    context.arguments.push_back(text_of(lua, i));
  }
  return true;
}

// All that the command has written, as one piece. A reply in several pieces moves to `joined`.
std::string_view whole_reply(lua_State* lua, Context& context, std::string& joined) {
  constexpr size_t kLimit = 2;
  context.reply.pieces(context.pieces, kLimit);
  if (context.pieces.size() == 1) return context.pieces.front();
  require_memory(lua, context.reply.size());
  joined.reserve(context.reply.size());
  context.reply.copy_to(joined);
  context.reply.clear();
  return joined;
}

// Returns the host's refusal, if any. A command always runs to its end, but a reply that can never
// fit into the script's memory is discarded while it is written.
std::string call_host(lua_State* lua, Context& context) {
  context.reply.clear();
  resp::ReplyWriter writer(context.reply, context.protocol);
  {
    const ChainCap cap(context.reply, context.limit);
    std::string refusal =
        outside_lua([&] { return context.host->call(context.arguments, writer); });
    lua_settop(lua, 0);  // the arguments may fill the stack
    if (refusal == std::string_view(kNoMemoryForCommand)) [[unlikely]] {
      end_without_memory(context);
    } else if (!cap.is_exceeded()) {
      return refusal;
    }
  }
  context.reply.clear();
  raise_out_of_memory(lua);
  return {};
}

// Leaves the reply on top. Returns true if it is an error.
bool run_command(lua_State* lua) {
  Context& context = context_of(lua);
  if (context.is_killed) poll_host(lua);  // a script that caught its kill must not write
  if (!take_arguments(lua, context)) return true;
  Debugger* const debugger = context.debugger;
  if (debugger != nullptr) [[unlikely]]
    debugger->note_command(context.arguments);
  const std::string refusal = call_host(lua, context);
  if (!refusal.empty()) {
    push_own_error(lua, refusal, true);
    return true;
  }
  std::string joined;
  const std::string_view reply = whole_reply(lua, context, joined);
  push_reply(lua, reply);
  if (debugger != nullptr) [[unlikely]]
    debugger->note_reply(reply);
  const bool is_error = reply.starts_with('-');
  context.reply.clear();
  return is_error;
}

int redis_call(lua_State* lua) { return run_command(lua) ? lua_error(lua) : 1; }

int redis_pcall(lua_State* lua) {
  run_command(lua);
  return 1;
}

int redis_log(lua_State* lua) {
  constexpr int kHighest = 3;
  const int count = lua_gettop(lua);
  if (count < 2) return raise(lua, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) {
    return raise(lua, "ERR First argument must be a number (log level).");
  }
  const auto level = static_cast<int>(lua_tointeger(lua, 1));
  if (level < 0 || level > kHighest) return raise(lua, "ERR Invalid debug level.");
  ScriptBuffer line(lua);
  for (int i = 2; i <= count; ++i) {
    if (lua_isstring(lua, i) == 0) continue;
    if (i != 2) line.append(' ');
    line.append(text_of(lua, i));
  }
  constexpr size_t kCopiesOfLine = 8;  // the log escapes and formats it, in growing buffers
  if (!ask_guard(context_of(lua), {.allocated = kCopiesOfLine * line.size()})) {
    raise_out_of_memory(lua);
  }
  context_of(lua).host->log(static_cast<LogLevel>(level), line.view());
  return 0;
}

int redis_sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise(lua, "ERR wrong number of arguments");
  const std::string digest = sha1_hex(text_of(lua, 1));
  lua_pushlstring(lua, digest.data(), digest.size());
  return 1;
}

bool is_one_string(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  push_own_error(lua, "ERR wrong number or type of arguments");
  return false;
}

int redis_error_reply(lua_State* lua) {
  if (!is_one_string(lua)) return 1;
  const std::string_view text = text_of(lua, 1);
  Debugger* const debugger = context_of(lua).debugger;
  if (debugger != nullptr)
    debugger->note_error((text.starts_with('-') ? "" : "-") + std::string(text));
  push_error(lua, text);
  return 1;
}

int redis_status_reply(lua_State* lua) {
  if (!is_one_string(lua)) return 1;
  lua_createtable(lua, 0, 1);
  lua_pushvalue(lua, 1);
  lua_setfield(lua, -2, "ok");
  return 1;
}

int redis_setresp(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise(lua, "ERR redis.setresp() requires one argument.");
  const auto version = static_cast<int>(lua_tonumber(lua, 1));
  if (version != 2 && version != 3) return raise(lua, "ERR RESP version must be 2 or 3.");
  context_of(lua).protocol = static_cast<resp::Protocol>(version);
  return 0;
}

// What a script writes is always kept and copied: its effects are, not its text.
int redis_set_repl(lua_State* lua) {
  constexpr int kAll = 3;
  if (lua_gettop(lua) != 1) return raise(lua, "ERR redis.set_repl() requires two arguments.");
  const auto flags = static_cast<int>(lua_tonumber(lua, 1));
  if ((flags & ~kAll) == 0) return 0;
  return raise(lua,
               "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

int redis_acl_check_cmd(lua_State* lua) {
  Context& context = context_of(lua);
  if (!take_arguments(lua, context)) return lua_error(lua);
  const std::optional<bool> allowed = context.host->may_call(context.arguments);
  if (!allowed) return raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, *allowed ? 1 : 0);
  return 1;
}

int say_true(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

int redis_breakpoint(lua_State* lua) {
  Debugger* const debugger = context_of(lua).debugger;
  if (debugger != nullptr) debugger->stop_at_next_line();
  lua_pushboolean(lua, debugger != nullptr ? 1 : 0);
  return 1;
}

int redis_debug(lua_State* lua) {
  Debugger* const debugger = context_of(lua).debugger;
  if (debugger != nullptr) debugger->say(lua);
  return 0;
}

struct NamedFunction {
  const char* name;
  lua_CFunction function;
};

constexpr auto kFunctions = std::to_array<NamedFunction>({
    {"call", redis_call},
    {"pcall", redis_pcall},
    {"log", redis_log},
    {"sha1hex", redis_sha1hex},
    {"error_reply", redis_error_reply},
    {"status_reply", redis_status_reply},
    {"setresp", redis_setresp},
    {"set_repl", redis_set_repl},
    {"acl_check_cmd", redis_acl_check_cmd},
    {"replicate_commands", say_true},
    {"breakpoint", redis_breakpoint},
    {"debug", redis_debug},
});

struct NamedNumber {
  const char* name;
  int number;
};

constexpr auto kNumbers = std::to_array<NamedNumber>({
    {"LOG_DEBUG", 0},
    {"LOG_VERBOSE", 1},
    {"LOG_NOTICE", 2},
    {"LOG_WARNING", 3},
    {"REPL_NONE", 0},
    {"REPL_AOF", 1},
    {"REPL_SLAVE", 2},
    {"REPL_REPLICA", 2},
    {"REPL_ALL", 3},
});

// --- while a library loads ----------------------------------------------------------------------

// Of the function that is registered, as far as it is known. Nothing: it is fine so far.
std::string_view take_option(lua_State* lua, Function& function) {
  // The name stands below its value.
  if (lua_type(lua, -2) != LUA_TSTRING && lua_type(lua, -2) != LUA_TNUMBER) {
    return "ERR named argument key given to redis.register_function is not a "
           "string";
  }
  const std::string_view name = lua_type(lua, -2) == LUA_TSTRING ? text_of(lua, -2) : "";
  if (equals_ignoring_case(name, "function_name")) {
    if (lua_isstring(lua, -1) == 0) {
      return "ERR function_name argument given to redis.register_function must "
             "be a string";
    }
    function.name = text_of(lua, -1);
  } else if (equals_ignoring_case(name, "description")) {
    if (lua_isstring(lua, -1) == 0) {
      return "ERR description argument given to redis.register_function must "
             "be a string";
    }
    function.description = text_of(lua, -1);
  } else if (equals_ignoring_case(name, "callback")) {
    if (lua_isfunction(lua, -1) == 0) {
      return "ERR callback argument given to redis.register_function must be a "
             "function";
    }
    lua_pushvalue(lua, -1);
    luaL_unref(lua, LUA_REGISTRYINDEX, function.place);
    function.place = luaL_ref(lua, LUA_REGISTRYINDEX);
  } else if (equals_ignoring_case(name, "flags")) {
    if (lua_istable(lua, -1) == 0) {
      return "ERR flags argument to redis.register_function must be a table "
             "representing function "
             "flags";
    }
    for (int i = 1;; ++i) {
      lua_rawgeti(lua, -1, i);
      if (lua_isnil(lua, -1)) break;
      const uint32_t flag = lua_isstring(lua, -1) != 0 ? flag_named(text_of(lua, -1)) : 0;
      if (flag == 0) return "ERR unknown flag given";
      function.flags |= flag;
      lua_pop(lua, 1);
    }
    lua_pop(lua, 1);
  } else {
    return "ERR unknown argument given to redis.register_function";
  }
  return {};
}

std::string_view take_named(lua_State* lua, Function& function, bool& has_name) {
  if (lua_istable(lua, 1) == 0) {
    return "ERR calling redis.register_function with a single argument is only "
           "applicable to Lua "
           "table (representing named arguments).";
  }
  lua_pushnil(lua);
  while (lua_next(lua, 1) != 0) {
    const std::string_view error = take_option(lua, function);
    if (!error.empty()) return error;
    has_name = has_name || (lua_type(lua, -2) == LUA_TSTRING &&
                            equals_ignoring_case(text_of(lua, -2), "function_name"));
    lua_pop(lua, 1);
  }
  if (!has_name) return "ERR redis.register_function must get a function name argument";
  if (function.place == LUA_NOREF) {
    return "ERR redis.register_function must get a callback argument";
  }
  return {};
}

std::string_view take_function(lua_State* lua, Function& function) {
  bool has_name = false;
  const int count = lua_gettop(lua);
  if (count < 1 || count > 2) {
    return "ERR wrong number of arguments to redis.register_function";
  }
  if (count == 1) return take_named(lua, function, has_name);
  if (lua_isstring(lua, 1) == 0) {
    return "ERR first argument to redis.register_function must be a string";
  }
  if (lua_isfunction(lua, 2) == 0) {
    return "ERR second argument to redis.register_function must be a function";
  }
  function.name = text_of(lua, 1);
  function.place = luaL_ref(lua, LUA_REGISTRYINDEX);
  return {};
}

int redis_register_function(lua_State* lua) {
  Library* const library = context_of(lua).loading;
  if (library == nullptr) {
    return raise(lua,
                 "ERR redis.register_function can only be called on "
                 "FUNCTION LOAD command");
  }
  Function function;
  function.place = LUA_NOREF;
  std::string_view error = take_function(lua, function);
  if (error.empty() && !is_library_name(function.name)) error = kBadLibraryName;
  if (error.empty() && library->functions.contains(function.name)) {
    error = "ERR Function already exists in the library";
  }
  if (!error.empty()) {
    luaL_unref(lua, LUA_REGISTRYINDEX, function.place);
    return raise(lua, error);
  }
  library->functions.emplace(function.name, function);
  const size_t copied =
      sizeof function + 2 * function.name.size() + function.description.value_or("").size();
  WorkMeter(lua).spend(copied);
  require_memory(lua, context_of(lua).registered_bytes += copied);
  return 0;
}

// "7.0.15" as 0x07000f.
int version_number(std::string_view version) {
  int number = 0;
  for (size_t at = 0; at <= version.size();) {
    const size_t end = std::min(version.find('.', at), version.size());
    number = number * 256 + static_cast<int>(parse_int64(version.substr(at, end - at)).value_or(0));
    at = end + 1;
  }
  return number;
}

void set_version(lua_State* lua, std::string_view redis_version) {
  lua_pushlstring(lua, redis_version.data(), redis_version.size());
  lua_setfield(lua, -2, "REDIS_VERSION");
  lua_pushinteger(lua, version_number(redis_version));
  lua_setfield(lua, -2, "REDIS_VERSION_NUM");
}

void set_number(lua_State* lua, const NamedNumber& number) {
  lua_pushinteger(lua, number.number);
  lua_setfield(lua, -2, number.name);
}

}  // namespace

void add_valkey_fields(lua_State* lua) {
  constexpr const char* kValkeyVersion = "9.1.0";  // the release whose table this one matches
  lua_pushliteral(lua, "valkey");
  lua_setfield(lua, -2, "SERVER_NAME");
  lua_pushstring(lua, kValkeyVersion);
  lua_setfield(lua, -2, "VALKEY_VERSION");
  set_number(lua, {"VALKEY_VERSION_NUM", version_number(kValkeyVersion)});
}

int open_registration_api(lua_State* lua, std::string_view redis_version) {
  lua_newtable(lua);
  lua_pushcfunction(lua, redis_register_function);
  lua_setfield(lua, -2, "register_function");
  lua_pushcfunction(lua, redis_log);
  lua_setfield(lua, -2, "log");
  for (const NamedNumber& number : kNumbers) {
    if (std::string_view(number.name).starts_with("LOG_")) set_number(lua, number);
  }
  set_version(lua, redis_version);
  return 1;
}

int open_redis_api(lua_State* lua, std::string_view redis_version) {
  lua_newtable(lua);
  for (const auto& [name, function] : kFunctions) {
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -2, name);
  }
  for (const NamedNumber& number : kNumbers) set_number(lua, number);
  set_version(lua, redis_version);
  return 1;
}

}  // namespace quoris::script
