// Signals: SIGTERM and SIGINT ask for a clean stop; SIGINT while it is under way ends the process
// at once. SIGHUP asks for a new log file.
//
// The handler is our own and wakes the loop through uv_async_send(), which is safe there: a second
// Ctrl-C works also while the loop is stuck in a long command, where a handler that runs on the
// loop would not. SIGHUP stops nothing, as a closed terminal sends it, too; SIGPIPE is ignored by
// EventLoop.
//
// Invariants: one object per process; destroying it gives SIGTERM and SIGINT their default action
// back. errno is what it was before a signal.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>

#include "base/result.h"
#include "net/event_loop.h"
#include "net/uv_handle.h"

namespace quoris::net {

// Process 1 of a container gets only the signals that it handles. This makes it exit on those that
// would end any other process.
void exit_on_signals_as_init();

class Signals {
 public:
  // Called on the loop with SIGHUP, or with SIGTERM or SIGINT unless a stop is under way.
  using Callback = std::function<void(int signal)>;

  [[nodiscard]] static Result<std::unique_ptr<Signals>> open(EventLoop& loop, Callback callback);

  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;
  ~Signals();

  // A stop has begun for another reason (a command): from now on SIGINT ends the process.
  static void stop_has_begun();

  // The stop failed or was called off: the next signal asks for another one.
  static void stop_is_off();

 private:
  explicit Signals(Callback callback) : callback_(std::move(callback)) {}

  Callback callback_;
  UvPtr<uv_async_t> wake_;
};

}  // namespace quoris::net
