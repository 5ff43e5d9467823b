#include "base/assert.h"

#include <cstdio>
#include <cstdlib>

#include "base/crash_context.h"

namespace quoris {

void assert_failed(const char* condition, const char* file, int line) {
  crash_context.condition = condition;
  crash_context.file = file;
  crash_context.line = line;
  // Straight to standard error: the log may be what is broken.
  std::fprintf(stderr, "quoris: assertion failed: %s (%s:%d)\n", condition, file, line);
  std::abort();
}

}  // namespace quoris
