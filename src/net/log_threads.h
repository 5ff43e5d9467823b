// LogThreads: the threads that write and fsync the append-only log (Disk::submit_log).
//
// libuv's pool won't do: snapshots and other long jobs would delay acknowledgements, and it has no
// order. A thread is started when a job finds all others busy.
//
// Invariants: writes run one at a time, in the order of submission. Jobs are created and destroyed
// on the loop's thread. The destructor waits for all jobs, and drops their results.
// Limits: kThreadsMax; the queue has none, the log does.
#pragma once

#include <uv.h>

#include <condition_variable>
#include <cstddef>
#include <functional>
#include <list>
#include <mutex>
#include <vector>

#include "base/disk.h"
#include "net/event_loop.h"
#include "net/file_descriptor.h"
#include "net/uv_handle.h"

namespace quoris::net {

class LogThreads {
 public:
  static constexpr size_t kThreadsMax = 4;

  // REQUIRES: `loop` outlives this, and runs once more afterwards.
  explicit LogThreads(EventLoop& loop);
  ~LogThreads();
  LogThreads(const LogThreads&) = delete;
  LogThreads& operator=(const LogThreads&) = delete;

  void submit(Disk::LogJob job, std::function<void(Status)> done);

 private:
  struct Work {
    Disk::LogJob job;
    std::function<void(Status)> done;
    Status result = ok();
  };

  void serve();
  void deliver();

  // An eventfd. With uv_async_t, the loop spins until the thread that woke it has run again.
  FileDescriptor wakeup_;
  UvPtr<uv_poll_t> poll_;
  std::vector<uv_thread_t> threads_;
  size_t pending_ = 0;  // submitted and not delivered

  std::mutex mutex_;  // guards the members below
  std::condition_variable has_work_;
  std::list<Work> queued_;
  std::list<Work> finished_;
  bool is_writing_ = false;
  bool is_stopping_ = false;
};

}  // namespace quoris::net
