// What a thread was doing, for the crash report (net/crash_report.h). It must never hold users'
// data, and nothing but the report may read it.
#pragma once

#include <utility>

namespace quoris {

struct CrashContext {
  const char* command = nullptr;  // a name from the command table
  // The assertion that failed, if any.
  const char* condition = nullptr;
  const char* file = nullptr;
  int line = 0;
};

inline constinit thread_local CrashContext crash_context;

// Names the command that runs in this scope. Scopes nest, as the commands of a script do.
class CommandNameScope {
 public:
  explicit CommandNameScope(const char* name)
      : outer_(std::exchange(crash_context.command, name)) {}

  ~CommandNameScope() { crash_context.command = outer_; }

  CommandNameScope(const CommandNameScope&) = delete;
  CommandNameScope& operator=(const CommandNameScope&) = delete;

 private:
  const char* outer_;
};

}  // namespace quoris
