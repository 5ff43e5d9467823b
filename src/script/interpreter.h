// Interpreter: Lua in its sandbox, and one call at a time from the outside.
//
// Invariants: what runs ends with a reply. Nothing that it does to its world outlives it.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "resp/reply_writer.h"
#include "script/host.h"

struct lua_State;

namespace quoris::script {

class Debugger;
struct Context;

class Interpreter {
 public:
  explicit Interpreter(std::string_view redis_version);
  ~Interpreter();
  Interpreter(const Interpreter&) = delete;
  Interpreter& operator=(const Interpreter&) = delete;

  [[nodiscard]] lua_State* lua() const { return lua_; }

  // The state of math.random. Restoring it repeats the same numbers.
  [[nodiscard]] uint64_t& random_state();

  [[nodiscard]] Context& context() { return *context_; }

  // The place of the real table of globals.
  [[nodiscard]] int globals() const { return globals_; }

  [[nodiscard]] bool is_running() const;

  // Forgets everything but where chance stands. REQUIRES: nothing runs.
  void restart();

  // Pushes the compiled function, and returns an upper bound of its memory and that of a copy of
  // the source. The error is kNoMemoryForCommand, or `error_prefix` and the compiler's message.
  [[nodiscard]] Result<size_t, std::string> load(std::string_view source, const char* name,
                                                 std::string_view error_prefix, MemoryGuard* guard);

  // A call: begin(), the function and its arguments are pushed, and finish() runs it and answers
  // with what it returns, or why it failed. `name`: how errors call the script. `debugger`: follows
  // it; null: nobody does. REQUIRES: nothing runs.
  void begin(Host& host, size_t memory_max, MemoryGuard* guard);
  void finish(int arguments, std::string_view name, resp::ReplyWriter& reply,
              Debugger* debugger = nullptr);

  // The same for what answers nobody. Returns false if it fails, with an error on the stack unless
  // Context::is_refused is set.
  [[nodiscard]] bool finish_silently();

  // The second one collects only if much may be garbage. REQUIRES for both: nothing runs.
  void collect_garbage();
  void collect_garbage_if_due();

  // Bytes.
  [[nodiscard]] size_t memory() const;

 private:
  void open();
  void end();
  void limit_memory(size_t memory_max, MemoryGuard* guard);
  // Answers with the value on top of the stack. False: an error is on top, and nothing is written.
  [[nodiscard]] bool write_result(resp::ReplyWriter& reply);
  void write_failure(std::string_view name, resp::ReplyWriter& reply);

  std::string redis_version_;
  std::unique_ptr<Context> context_;
  lua_State* lua_ = nullptr;
  int globals_ = 0;
  size_t collected_to_ = 0;  // bytes that were left by the last whole collection
};

}  // namespace quoris::script
