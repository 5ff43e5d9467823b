#include "net/log_threads.h"

#include <sys/eventfd.h>

#include <utility>

#include "base/assert.h"

namespace quoris::net {

LogThreads::LogThreads(EventLoop& loop)
    : wakeup_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)), poll_(make_uv_handle<uv_poll_t>()) {
  QUORIS_ASSERT(wakeup_);
  const int status = uv_poll_init(loop.raw(), poll_.get(), wakeup_.get());
  QUORIS_ASSERT(status == 0);
  poll_->data = this;
  uv_poll_start(poll_.get(), UV_READABLE,
                [](uv_poll_t* poll, int, int) { static_cast<LogThreads*>(poll->data)->deliver(); });
  uv_unref(as_handle(poll_.get()));
}

LogThreads::~LogThreads() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  has_work_.notify_all();
  for (uv_thread_t& thread : threads_) uv_thread_join(&thread);
}

void LogThreads::submit(Disk::LogJob job, std::function<void(Status)> done) {
  // Only pending jobs keep the loop alive.
  if (++pending_ == 1) uv_ref(as_handle(poll_.get()));
  {
    const std::scoped_lock lock(mutex_);
    queued_.push_back({.job = std::move(job), .done = std::move(done)});
  }
  has_work_.notify_one();
  if (threads_.size() >= pending_ || threads_.size() == kThreadsMax) return;
  uv_thread_t thread{};
  const auto run = [](void* self) { static_cast<LogThreads*>(self)->serve(); };
  if (uv_thread_create(&thread, run, this) == 0) threads_.push_back(thread);
  QUORIS_ASSERT(!threads_.empty());
}

// A thread that stops leaves the queue to the one that is writing.
void LogThreads::serve() {
  const auto can_begin = [this] {
    return !queued_.empty() && (!is_writing_ || queued_.front().job.write == nullptr);
  };
  std::list<Work> own;
  for (;;) {
    std::unique_lock lock(mutex_);
    has_work_.wait(lock, [&] { return can_begin() || is_stopping_; });
    if (!can_begin()) return;
    own.splice(own.end(), queued_, queued_.begin());
    Work& work = own.front();
    if (work.job.write != nullptr) {
      is_writing_ = true;
      lock.unlock();
      work.result = work.job.write();
      lock.lock();
      is_writing_ = false;
    }
    if (can_begin()) has_work_.notify_one();
    if (work.result && work.job.sync != nullptr) {
      lock.unlock();
      work.result = work.job.sync();
      lock.lock();
    }
    const bool is_first = finished_.empty();
    finished_.splice(finished_.end(), own);
    lock.unlock();
    if (is_first) eventfd_write(wakeup_.get(), 1);
  }
}

// Runs in the poll phase, so the turn of this iteration is still to come.
void LogThreads::deliver() {
  // The counter is cleared first, so a job that misses this delivery causes another one.
  eventfd_t count = 0;
  eventfd_read(wakeup_.get(), &count);
  std::list<Work> finished;
  {
    const std::scoped_lock lock(mutex_);
    finished.swap(finished_);
  }
  for (; !finished.empty(); finished.pop_front()) {
    if (--pending_ == 0) uv_unref(as_handle(poll_.get()));
    finished.front().done(std::move(finished.front().result));
  }
}

}  // namespace quoris::net
