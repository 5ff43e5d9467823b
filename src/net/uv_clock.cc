#include "net/uv_clock.h"

#include <ctime>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/text.h"
#include "net/files.h"

namespace quoris::net {

namespace {

timespec read_clock(clockid_t clock) {
  timespec now{};
  const int status = clock_gettime(clock, &now);
  QUORIS_ASSERT(status == 0);
  return now;
}

uint64_t to_ns(const timespec& time) {
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000U + static_cast<uint64_t>(time.tv_nsec);
}

}  // namespace

int64_t UvClock::wall_us() {
  const timespec now = read_clock(CLOCK_REALTIME);
  return static_cast<int64_t>(now.tv_sec) * 1'000'000 + now.tv_nsec / 1000;
}

uint64_t UvClock::monotonic_ns() { return to_ns(read_clock(CLOCK_BOOTTIME)); }

uint64_t UvClock::unslewed_ns() { return to_ns(read_clock(CLOCK_MONOTONIC_RAW)); }

uint64_t UvClock::thread_cpu_ns() { return to_ns(read_clock(CLOCK_THREAD_CPUTIME_ID)); }

// The file has the time on a core, the time in a run queue, and the number of time slices.
uint64_t UvClock::thread_wait_ns() {
  const Result<std::string> text = read_file("/proc/thread-self/schedstat");
  if (!text) return 0;
  const std::string_view rest = std::string_view(*text).substr(text->find(' ') + 1);
  return parse_uint64(rest.substr(0, rest.find(' '))).value_or(0);
}

}  // namespace quoris::net
