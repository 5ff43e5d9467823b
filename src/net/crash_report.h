// Logs a report when the process dies of a fatal signal, a failed assertion or an uncaught
// exception: the cause, the version, the build id, the command's name and the stack.
//
// The report holds no keys, values, arguments, registers or memory, so users can publish it. The
// process then dies of the same signal, so exit status and core dumps are unchanged.
#pragma once

#include <string>
#include <string_view>

namespace quoris::net {

// An empty `log_path` means standard output. A signal that already has a handler, such as a
// sanitizer's, keeps it. Stack overflows are reported for the calling thread only.
// REQUIRES: `version` is never freed.
void install_crash_report(std::string_view version, const std::string& log_path);

class CrashListener {
 public:
  virtual ~CrashListener() = default;
  // Runs in the signal handler, after the essentials are logged. If it faults or hangs, the process
  // dies without the rest of the report.
  virtual void on_crash() = 0;
};

// Sets the listener for crashes of the calling thread. May be null.
void set_crash_listener(CrashListener* listener);

}  // namespace quoris::net
