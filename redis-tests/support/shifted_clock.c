/* Put before libc (LD_PRELOAD), it shifts the wall clock by the seconds in the file that
 * SHIFTED_CLOCK names. A test may change that number, a native int64_t, at any time. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t* shift_s;

__attribute__((constructor)) static void map_shift(void) {
  const char* const path = getenv("SHIFTED_CLOCK");
  const int file = path != NULL ? open(path, O_RDONLY) : -1;
  if (file < 0) return;
  shift_s = mmap(NULL, sizeof *shift_s, PROT_READ, MAP_SHARED, file, 0);
  close(file);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int failed = (int)syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME && shift_s != NULL) now->tv_sec += *shift_s;
  return failed;
}
