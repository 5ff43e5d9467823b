#include "script/budget.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstring>

#include "base/text.h"
#include "script/outside_lua.h"

namespace quoris::script {

namespace {

// Upvalue: the function to call.
int metered_callback(lua_State* lua) {
  WorkMeter(lua).spend_on_scan();
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

void require_within_limit(lua_State* lua, size_t bytes) {
  const Context& context = context_of(lua);
  if (bytes <= memory_left(context)) return;
  if (bytes <= context.limit) {
    lua_gc(lua, LUA_GCCOLLECT, 0);
    poll_host(lua);
  }
  if (bytes > memory_left(context)) raise_out_of_memory(lua);
}

}  // namespace

size_t memory_left(const Context& context) {
  return context.limit - std::min(context.limit, context.used);
}

bool has_spare_memory(const Context& context, size_t bytes) {
  return bytes <= kMemoryStep || context.guard == nullptr || context.guard->has_room(bytes);
}

bool ask_guard(Context& context, const MemoryNeed& need) {
  // Small scripts must work on a node without memory, because they may delete data.
  constexpr size_t kSmallHeap = 1UL << 20;
  if (context.is_refused) return false;
  if (context.used + need.allocated + need.replied <= kSmallHeap) return true;
  if (outside_lua([&] { return make_room(context.guard, need); })) return true;
  end_without_memory(context);
  return false;
}

void end_without_memory(Context& context) {
  context.is_refused = context.is_killed = context.has_hit_limit = true;
  lua_sethook(context.lua, lua_gethook(context.lua), LUA_MASKCOUNT, 1);
}

void raise_out_of_memory(lua_State* lua) {
  context_of(lua).has_hit_limit = true;
  lua_checkstack(lua, 1);
  lua_pushliteral(lua, "not enough memory");
  lua_error(lua);
}

void meter_callback(lua_State* lua, int index) {
  if (lua_iscfunction(lua, index) == 0) return;
  lua_pushvalue(lua, index);
  lua_pushcclosure(lua, metered_callback, 1);
  lua_replace(lua, index);
}

void require_memory(lua_State* lua, size_t bytes) {
  require_within_limit(lua, bytes);
  Context& context = context_of(lua);
  if (has_spare_memory(context, bytes)) return;
  lua_gc(lua, LUA_GCCOLLECT, 0);
  if (!ask_guard(context, {.allocated = bytes})) raise_out_of_memory(lua);
}

void require_reply_memory(lua_State* lua, size_t size, size_t growth) {
  constexpr size_t kBytesPerValue = 32;
  require_within_limit(lua, size);
  Context& context = context_of(lua);
  context.allocated += growth + kBytesPerValue;
  if (context.allocated <= context.granted) return;
  if (!ask_guard(context, {.allocated = kMemoryStep, .replied = size})) raise_out_of_memory(lua);
  context.granted = context.allocated + kMemoryStep;
}

ScriptBuffer::~ScriptBuffer() {
  if (!is_inline()) static_cast<void>(allocate(&context_of(lua_), data_, capacity_, 0));
}

void ScriptBuffer::append(std::string_view bytes) {
  reserve(bytes.size());
  while (!bytes.empty()) {
    const size_t copied = bytes.copy(data_ + size_, WorkMeter::kUnitsPerPoll);
    size_ += copied;
    bytes.remove_prefix(copied);
    meter_.spend(copied);
  }
}

bool ScriptBuffer::append_integer(lua_Number number, int digits_max) {
  constexpr lua_Number kExactMax = 0x1p53;
  if (!(std::fabs(number) <= kExactMax)) return false;
  const auto integer = static_cast<int64_t>(number);
  if (static_cast<lua_Number>(integer) != number || std::signbit(number) != (integer < 0)) {
    return false;
  }
  char text[kInt64TextMax + 1];
  const size_t size = format_int64(integer, text);
  if (static_cast<int>(size) > digits_max) return false;
  append({text, size});
  return true;
}

void ScriptBuffer::push() {
  if (!is_inline()) {
    // The string is a second copy, which may need the spare capacity.
    if (size_ > 0 && size_ > memory_left(context_of(lua_))) reallocate(size_);
    require_memory(lua_, size_);
  }
  lua_pushlstring(lua_, data_, size_);
}

// Doubles the capacity, but leaves half of the remaining memory to the interpreter.
void ScriptBuffer::grow(size_t count) {
  const size_t missing = is_inline() ? size_ + count : count - (capacity_ - size_);
  require_memory(lua_, missing);
  const size_t spare = std::min(capacity_, (memory_left(context_of(lua_)) - missing) / 2);
  reallocate(size_ + count + spare);
}

void ScriptBuffer::reallocate(size_t capacity) {
  const bool was_inline = is_inline();
  void* const block = allocate(&context_of(lua_), was_inline ? nullptr : data_,
                               was_inline ? 0 : capacity_, capacity);
  if (block == nullptr) return raise_out_of_memory(lua_);
  if (was_inline) std::memcpy(block, data_, size_);
  data_ = static_cast<char*>(block);
  capacity_ = capacity;
}

}  // namespace quoris::script
