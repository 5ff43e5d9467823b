#include "script/interpreter.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "base/assert.h"
#include "base/memory_guard.h"
#include "script/budget.h"
#include "script/context.h"
#include "script/debugger.h"
#include "script/outside_lua.h"
#include "script/sandbox.h"
#include "script/source.h"
#include "script/values.h"

namespace quoris::script {

namespace {

// What makes a string as long as this takes more than a step does.
constexpr size_t kLarge = 64UL << 10;
// A whole collection costs a millisecond per ten megabytes or so.
constexpr size_t kLittleGarbage = 16UL << 20;
constexpr size_t kNegligibleGarbage = 1UL << 20;
constexpr size_t kSpareBytesPerGarbageByte = 32;
// One instruction may pass over the whole heap, as in comparing two strings. The instructions
// between two polls may together pass over this many bytes: Host::kStepsMax holds up to 8 MiB.
constexpr size_t kScannedPerPollMax = 16UL << 30;

void look_around(lua_State* lua, lua_Debug* where);

// Lines are for debuggers.
void watch(lua_State* lua, const Context& context, int steps) {
  const int lines = context.debugger == nullptr ? 0 : LUA_MASKLINE;
  lua_sethook(lua, look_around, LUA_MASKCOUNT | lines, steps);
}

void look_around(lua_State* lua, lua_Debug* where) {
  const Context& context = context_of(lua);
  Debugger* const debugger = context.is_killed ? nullptr : context.debugger;
  if (debugger != nullptr && where->event == LUA_HOOKLINE) return debugger->on_line(lua, *where);
  poll_host(lua);
  if (debugger != nullptr) debugger->on_steps(lua, *where);
}

// Arguments: a ReplyWriter and the value to write to it.
int convert_reply(lua_State* lua) {
  auto& reply = *static_cast<resp::ReplyWriter*>(lua_touserdata(lua, 1));
  write_value(lua, context_of(lua).protocol, reply);
  return 0;
}

// A block that grows may move. Native code may also copy a string without asking.
[[gnu::noinline]] bool grant_block(Context& context, size_t size) {
  context.largest_block = std::max(context.largest_block, size);
  if (!ask_guard(context, {.allocated = size + context.largest_block + kMemoryStep})) return false;
  context.granted = context.allocated + kMemoryStep;
  return true;
}

// Returns the memory for replying with the error on top of the stack.
MemoryNeed need_of_error(lua_State* lua) {
  constexpr size_t kCopies = 3;
  const auto length = [lua] { return lua_type(lua, -1) == LUA_TSTRING ? lua_objlen(lua, -1) : 0; };
  size_t size = length();
  if (lua_istable(lua, -1) != 0) {
    for (const char* field : {"err", "source"}) {
      lua_getfield(lua, -1, field);
      size += length();
      lua_pop(lua, 1);
    }
  }
  return {.allocated = kCopies * size, .replied = size};
}

}  // namespace

void poll_host(lua_State* lua) {
  Context& context = context_of(lua);
  context.work = 0;
  if (context.host == nullptr) return;
  if (!context.is_killed) {
    const auto wanted = static_cast<size_t>(outside_lua([&] { return context.host->interrupt(); }));
    if (wanted > 0) {
      const auto steps = static_cast<int>(std::min(wanted, 1 + kScannedPerPollMax / context.used));
      if (steps != lua_gethookcount(lua)) watch(lua, context, steps);
      return;
    }
    context.is_killed = true;
  }
  // Whoever catches the error gets the next one on the next line.
  lua_sethook(lua, look_around, LUA_MASKLINE, 0);
  luaL_checkstack(lua, 3, "the script was killed");
  push_error(lua,
             context.loading == nullptr ? context.host->kill_error() : "ERR FUNCTION LOAD timeout");
  lua_error(lua);
}

// Not inlined, so that a free needs no stack frame.
[[gnu::noinline]] static void* resize_lua_block(Context& all, void* block, size_t old_size,
                                                size_t new_size) {
  if (new_size > old_size) {
    const size_t growth = new_size - old_size;
    if (all.used + growth > all.limit && all.is_limited) {
      all.has_hit_limit = true;
      return nullptr;
    }
    all.allocated += growth;
    if (all.allocated > all.granted && all.is_limited && !grant_block(all, new_size))
      return nullptr;
  }
  void* const given = block == nullptr ? std::malloc(new_size) : std::realloc(block, new_size);
  if (given != nullptr) all.used += new_size - old_size;
  const bool is_watched = all.host != nullptr && !all.is_killed;
  if (new_size >= kLarge && is_watched) watch(all.lua, all, 1);
  return given;
}

void* allocate(void* context, void* block, size_t old_size, size_t new_size) {
  Context& all = *static_cast<Context*>(context);
  if (new_size > 0) return resize_lua_block(all, block, old_size, new_size);
  if (block == nullptr) return nullptr;  // Lua does this for each new table
  all.used -= old_size;
  std::free(block);
  return nullptr;
}

Interpreter::Interpreter(std::string_view redis_version) : redis_version_(redis_version) { open(); }

Interpreter::~Interpreter() { lua_close(lua_); }

void Interpreter::open() {
  context_ = std::make_unique<Context>();
  lua_ = lua_newstate(allocate, context_.get());
  QUORIS_ASSERT(lua_ != nullptr);
  context_->lua = lua_;
  globals_ = open_sandbox(lua_, redis_version_);
  lua_sethook(lua_, look_around, LUA_MASKCOUNT, Host::kStepsFirst);
}

void Interpreter::restart() {
  QUORIS_ASSERT(!is_running());
  collected_to_ = 0;
  const ScriptRandom random = context_->random;
  lua_close(lua_);
  open();
  context_->random = random;
}

uint64_t& Interpreter::random_state() { return context_->random.state(); }

bool Interpreter::is_running() const { return context_->host != nullptr; }

size_t Interpreter::memory() const { return context_->used; }

void Interpreter::limit_memory(size_t memory_max, MemoryGuard* guard) {
  context_->limit = memory_max;
  context_->guard = guard;
  context_->has_hit_limit = context_->is_refused = false;
  context_->largest_block = 0;
}

Result<size_t, std::string> Interpreter::load(std::string_view source, const char* name,
                                              std::string_view error_prefix, MemoryGuard* guard) {
  QUORIS_ASSERT(!is_running());
  limit_memory(SIZE_MAX, guard);
  const size_t before = context_->allocated;
  const bool is_compiled = compile(lua_, source, name);
  // A syntax error may quote a token of any length.
  const bool fits = ask_guard(
      *context_, is_compiled ? MemoryNeed{.allocated = source.size()} : need_of_error(lua_));
  end();
  if (is_compiled && fits) return context_->allocated - before + source.size();
  std::string error =
      fits ? std::string(error_prefix) + lua_tostring(lua_, -1) : kNoMemoryForCommand;
  lua_settop(lua_, 0);
  collect_garbage_if_due();
  return error;
}

void Interpreter::begin(Host& host, size_t memory_max, MemoryGuard* guard) {
  QUORIS_ASSERT(!is_running());
  context_->host = &host;
  context_->protocol = resp::Protocol::resp2;
  limit_memory(memory_max, guard);
  context_->work = 0;
  context_->registered_bytes = 0;
  lua_pushcfunction(lua_, on_script_error);
}

void Interpreter::finish(int arguments, std::string_view name, resp::ReplyWriter& reply,
                         Debugger* debugger) {
  context_->debugger = debugger;
  if (debugger != nullptr) watch(lua_, *context_, Host::kStepsFirst);
  context_->is_limited = true;
  const bool has_failed = lua_pcall(lua_, arguments, 1, 1) != 0;
  context_->is_limited = false;
  // A script that catches its kill and returns at once has been killed all the same.
  if (!has_failed && context_->is_killed) push_error(lua_, context_->host->kill_error());
  if (has_failed || context_->is_killed || !write_result(reply)) write_failure(name, reply);
  lua_settop(lua_, 0);
  // Garbage counts as data, so on a small or nearly full node it would take the room of keys.
  const size_t used = context_->used;
  const bool is_in_the_way = used >= kNegligibleGarbage && used >= 2 * collected_to_ &&
                             !has_spare_memory(*context_, kSpareBytesPerGarbageByte * used);
  end();
  if (is_in_the_way) return collect_garbage();
  collect_garbage_if_due();
}

// Shared or cyclic tables can make a reply of any size, so the conversion can fail like the script
// itself. It writes to a draft, and the client gets either all of the reply or an error.
bool Interpreter::write_result(resp::ReplyWriter& reply) {
  if (is_small_scalar(lua_, -1)) {
    write_scalar(lua_, context_->protocol, reply);
    return true;
  }
  ByteChain bytes;
  resp::ReplyWriter draft = reply;
  draft.redirect(bytes);
  lua_pushcfunction(lua_, convert_reply);
  lua_pushlightuserdata(lua_, &draft);
  lua_pushvalue(lua_, -3);
  if (lua_pcall(lua_, 2, 0, 1) != 0) return false;
  draft.redirect(reply.out());
  reply = draft;  // with its count of errors
  reply.out().splice(std::move(bytes));
  return true;
}

bool Interpreter::finish_silently() {
  context_->is_limited = true;
  const bool is_done = lua_pcall(lua_, 0, 0, 0) == 0;
  context_->is_limited = false;
  const bool fits = ask_guard(*context_, is_done ? MemoryNeed() : need_of_error(lua_));
  end();
  return is_done && fits;
}

void Interpreter::end() {
  context_->host = nullptr;
  context_->guard = nullptr;
  context_->is_killed = false;
  context_->debugger = nullptr;
  context_->reply.clear();
  lua_sethook(lua_, look_around, LUA_MASKCOUNT, Host::kStepsFirst);
}

void Interpreter::write_failure(std::string_view name, resp::ReplyWriter& reply) {
  const auto text_of = [this](const char* field) -> std::string {
    lua_getfield(lua_, -1, field);
    const char* const text = lua_tostring(lua_, -1);
    std::string copy(text == nullptr ? "" : text);
    lua_pop(lua_, 1);
    return copy;
  };
  if (!ask_guard(*context_, need_of_error(lua_))) {
    Host& host = *context_->host;
    const std::string_view remark = host.on_failure(true);
    return reply.error(fmt::format("{} script: {}{}", kNoMemoryForCommand, name, remark));
  }
  if (lua_istable(lua_, -1) == 0) {
    // No room for the table of an error, or for the call that would make it.
    const char* const text = lua_tostring(lua_, -1);
    return reply.error(fmt::format("ERR Error running script {}, {}{}", name,
                                   text == nullptr ? "execution failure" : text,
                                   context_->host->on_failure(context_->has_hit_limit)));
  }
  std::string error = text_of("err");
  if (error.empty()) error = "ERR unknown error";
  const bool is_out_of_memory =
      context_->has_hit_limit && error.find("not enough memory") != std::string::npos;
  const std::string line = text_of("line");
  if (!line.empty()) {
    error += fmt::format(" script: {}, on {}:{}.", name, text_of("source"), line);
  }
  error += context_->host->on_failure(is_out_of_memory);
  lua_getfield(lua_, -1, "ignore_error_stats_update");
  write_error(error, lua_toboolean(lua_, -1) != 0, reply);
}

// Lua collects as it allocates: what a large script has left would stay until others have run.
void Interpreter::collect_garbage_if_due() {
  const bool has_grown = context_->used >= kLittleGarbage && context_->used >= 2 * collected_to_;
  // At the limit, the garbage would leave the next script no memory.
  if (has_grown || context_->has_hit_limit) collect_garbage();
}

void Interpreter::collect_garbage() {
  lua_rawgeti(lua_, LUA_REGISTRYINDEX, globals_);
  for (const char* name : {"KEYS", "ARGV"}) {
    lua_pushstring(lua_, name);
    lua_pushnil(lua_);
    lua_rawset(lua_, -3);
  }
  lua_pop(lua_, 1);
  // One collection only halves Lua's string table, stack and buffer for concatenations.
  for (size_t before = SIZE_MAX; context_->used < before - before / 8;) {
    before = context_->used;
    lua_gc(lua_, LUA_GCCOLLECT, 0);
  }
  collected_to_ = context_->used;
}

}  // namespace quoris::script
