// Context: what the functions that scripts call know beside their arguments.
//
// Found by way of the interpreter's allocator, whose memory it counts and bounds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "resp/reply_writer.h"
#include "script/host.h"
#include "script/lua.h"

namespace quoris::script {

// The numbers of math.random, which are those of Redis: the generator of POSIX's lrand48(), from
// the same beginning.
class ScriptRandom {
 public:
  static constexpr int32_t kMax = INT32_MAX;

  void seed(int32_t seed) { state_ = uint64_t{static_cast<uint32_t>(seed)} << 16 | 0x330E; }

  [[nodiscard]] int32_t next() {
    state_ = (state_ * 0x5DEECE66D + 0xB) & ((uint64_t{1} << 48) - 1);
    return static_cast<int32_t>(state_ >> 17);
  }

  [[nodiscard]] uint64_t& state() { return state_; }

 private:
  uint64_t state_ = 0x1234ABCD330E;
};

class Debugger;
struct Library;

struct Context {
  // --- memory -----------------------------------------------------------------------------------
  size_t used = 0;
  size_t limit = SIZE_MAX;  // counts while a script runs
  bool is_limited = false;
  bool has_hit_limit = false;  // in this run; the script may have caught the error

  // The guard knows the node's memory. Unlike `limit`, its refusal ends the script for good.
  MemoryGuard* guard = nullptr;
  bool is_refused = false;
  size_t allocated = 0;      // the sum of all growth, which never falls
  size_t granted = 0;        // the guard is asked again when `allocated` passes this
  size_t largest_block = 0;  // of this run

  lua_State* lua = nullptr;  // the main thread, or the coroutine that runs

  // --- the script that runs ---------------------------------------------------------------------
  Host* host = nullptr;                             // null: none runs
  resp::Protocol protocol = resp::Protocol::resp2;  // of what commands answer it: redis.setresp
  bool is_killed = false;
  size_t work = 0;               // of native code since the host was last polled; see WorkMeter
  size_t registered_bytes = 0;   // that the loading library has copied out of the interpreter
  Debugger* debugger = nullptr;  // null: nobody debugs it
  Library* loading = nullptr;    // that registers its functions now

  // --- kept from call to call for their memory --------------------------------------------------
  ByteChain reply;
  std::vector<std::string_view> arguments;
  std::vector<std::string_view> pieces;

  ScriptRandom random;
};

// The interpreter's allocator. `context` is a Context.
[[nodiscard]] void* allocate(void* context, void* block, size_t old_size, size_t new_size);

// Lets the host serve others, and raises an error if the script has been killed.
void poll_host(lua_State* lua);

[[nodiscard]] inline Context& context_of(lua_State* lua) {
  void* context = nullptr;
  lua_getallocf(lua, &context);
  return *static_cast<Context*>(context);
}

}  // namespace quoris::script
