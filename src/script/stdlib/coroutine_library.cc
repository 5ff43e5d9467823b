// Keeps coroutines interruptible.
//
// Each coroutine has an instruction counter of its own, so a tree of short-lived coroutines would
// never trigger the hook. The host is therefore polled at each switch.
#include <utility>

#include "script/budget.h"
#include "script/context.h"
#include "script/sandbox.h"

namespace quoris::script {

namespace {

class RunningThread {
 public:
  RunningThread(Context& context, lua_State* thread)
      : context_(context), previous_(std::exchange(context.lua, thread)) {}

  ~RunningThread() { context_.lua = previous_; }

  RunningThread(const RunningThread&) = delete;
  RunningThread& operator=(const RunningThread&) = delete;

 private:
  Context& context_;
  lua_State* previous_;
};

// Lua grows the thread's stack outside a protected call, where a refused allocation ends the
// process. So the stack grows here without a limit, which is checked afterwards.
void reserve_arguments(lua_State* lua, lua_State* thread) {
  Context& context = context_of(lua);
  const size_t used = context.used;
  const bool was_limited = std::exchange(context.is_limited, false);
  lua_checkstack(thread, lua_gettop(lua));
  context.is_limited = was_limited;
  if (context.used <= used) return;
  if (context.used > context.limit || !ask_guard(context, {.allocated = kMemoryStep})) {
    raise_out_of_memory(lua);
  }
}

// Calls `resume`, a function of Lua's that runs `thread`, in the current stack frame.
int switch_to(lua_State* lua, lua_State* thread, lua_CFunction resume) {
  if (thread == nullptr) return resume(lua);  // which reports the bad argument
  poll_host(lua);
  reserve_arguments(lua, thread);
  lua_sethook(thread, lua_gethook(lua), lua_gethookmask(lua), lua_gethookcount(lua));
  const RunningThread running(context_of(lua), thread);
  const int results = resume(lua);
  poll_host(lua);
  return results;
}

int coroutine_resume(lua_State* lua) {
  return switch_to(lua, lua_tothread(lua, 1), lua_tocfunction(lua, lua_upvalueindex(1)));
}

// Upvalues: the coroutine, where Lua's function expects it, and that function.
int resume_wrapped(lua_State* lua) {
  return switch_to(lua, lua_tothread(lua, lua_upvalueindex(1)),
                   lua_tocfunction(lua, lua_upvalueindex(2)));
}

int coroutine_wrap(lua_State* lua) {
  run_original(lua);
  lua_getupvalue(lua, -1, 1);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, resume_wrapped, 2);
  return 1;
}

}  // namespace

void replace_coroutine_functions(lua_State* lua) {
  wrap_function(lua, LUA_COLIBNAME, "resume", coroutine_resume);
  wrap_function(lua, LUA_COLIBNAME, "wrap", coroutine_wrap);
}

}  // namespace quoris::script
