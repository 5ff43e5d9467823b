/* A preloaded library that slows a server's clocks, for saturation.py. CPU clocks are left alone.
 *
 * SLOW_CLOCK_FILE names a file with a struct control, which all nodes of a cluster map. While it is
 * zero, time passes as usual, so that the cluster can start. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000

/* From these times on, the clocks are `factor` times slower. */
struct control {
  int64_t monotonic_ns;
  int64_t realtime_ns;
  int64_t factor;
};

static const volatile struct control* control;

__attribute__((constructor)) static void map_control(void) {
  const char* const path = getenv("SLOW_CLOCK_FILE");
  const int file = path == NULL ? -1 : open(path, O_RDONLY);
  void* const mapped = mmap(NULL, sizeof(struct control), PROT_READ, MAP_SHARED, file, 0);
  if (mapped == MAP_FAILED) abort();
  close(file);
  control = mapped;
}

/* The allocator reads the clock before the constructor has run. */
static int is_slow(void) { return control != NULL && control->factor != 0; }

static int64_t to_ns(struct timespec time) { return time.tv_sec * NS_PER_SECOND + time.tv_nsec; }

static struct timespec from_ns(int64_t ns) {
  return (struct timespec){.tv_sec = ns / NS_PER_SECOND, .tv_nsec = ns % NS_PER_SECOND};
}

int clock_gettime(clockid_t clock, struct timespec* time) {
  static int (*real)(clockid_t, struct timespec*);
  if (real == NULL) real = dlsym(RTLD_NEXT, "clock_gettime");
  const int status = real(clock, time);
  if (status != 0 || !is_slow()) return status;
  int64_t origin = INT64_MAX;
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) origin = control->realtime_ns;
  if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_BOOTTIME ||
      clock == CLOCK_MONOTONIC_RAW)
    origin = control->monotonic_ns;
  if (to_ns(*time) > origin) *time = from_ns(origin + (to_ns(*time) - origin) / control->factor);
  return 0;
}

/* The server sets only absolute times of the monotonic clock, without an interval. */
int timerfd_settime(int timer, int flags, const struct itimerspec* when, struct itimerspec* old) {
  static int (*real)(int, int, const struct itimerspec*, struct itimerspec*);
  if (real == NULL) real = dlsym(RTLD_NEXT, "timerfd_settime");
  struct itimerspec later = *when;
  const int64_t after_ns = is_slow() ? to_ns(when->it_value) - control->monotonic_ns : 0;
  if (after_ns > 0) later.it_value = from_ns(control->monotonic_ns + after_ns * control->factor);
  return real(timer, flags, &later, old);
}

int epoll_pwait(int poll, struct epoll_event* events, int count, int ms, const sigset_t* mask) {
  static int (*real)(int, struct epoll_event*, int, int, const sigset_t*);
  if (real == NULL) real = dlsym(RTLD_NEXT, "epoll_pwait");
  const int64_t longer_ms = is_slow() && ms > 0 ? ms * control->factor : ms;
  return real(poll, events, count, longer_ms > INT_MAX ? INT_MAX : (int)longer_ms, mask);
}

int epoll_wait(int poll, struct epoll_event* events, int count, int ms) {
  return epoll_pwait(poll, events, count, ms, NULL);
}
