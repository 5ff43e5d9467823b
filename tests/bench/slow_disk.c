/* A preloaded library that models a slow disk, for slow_disk.py.
 *
 * SLOW_DISK_FILE names a file with a struct control. While its delay is zero, an fsync is the real
 * one. Otherwise an fsync sleeps that long and touches no disk, so servers on one machine don't
 * delay each other, and concurrent fsyncs overlap. A write by Linux AIO counts as an fsync on the
 * real disk. The model refuses it, so that the server writes and fsyncs instead. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_SECOND 1000000000

struct control {
  _Atomic int64_t delay_ns;
  _Atomic int64_t fsyncs;
};

static struct control* control;

__attribute__((constructor)) static void map_control(void) {
  const char* const path = getenv("SLOW_DISK_FILE");
  const int file = path == NULL ? -1 : open(path, O_RDWR);
  control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (control == MAP_FAILED) abort();
  close(file);
}

long syscall(long number, ...) {
  static long (*real)(long, ...);
  if (real == NULL) *(void**)&real = dlsym(RTLD_NEXT, "syscall");
  long word[6];
  va_list arguments;
  va_start(arguments, number);
  for (int i = 0; i < 6; ++i) word[i] = va_arg(arguments, long);
  va_end(arguments);
  if (number == SYS_io_submit && (*(struct iocb**)word[2])->aio_lio_opcode == IOCB_CMD_PWRITE) {
    if (control->delay_ns != 0) return errno = EOPNOTSUPP, -1;
    ++control->fsyncs;
  }
  return real(number, word[0], word[1], word[2], word[3], word[4], word[5]);
}

static int sync_file(long call, int file) {
  const int64_t delay_ns = control->delay_ns;
  ++control->fsyncs;
  if (delay_ns == 0) return (int)syscall(call, file);
  prctl(PR_SET_TIMERSLACK, 1); /* the default would add 50 microseconds */
  struct timespec left = {.tv_sec = delay_ns / NS_PER_SECOND, .tv_nsec = delay_ns % NS_PER_SECOND};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) {
  }
  return 0;
}

int fsync(int file) { return sync_file(SYS_fsync, file); }

int fdatasync(int file) { return sync_file(SYS_fdatasync, file); }
