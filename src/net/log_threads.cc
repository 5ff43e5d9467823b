#include "net/log_threads.h"

#include <utility>

#include "base/assert.h"

namespace quoris::net {

LogThreads::LogThreads(EventLoop& loop) : wakeup_(make_uv_handle<uv_async_t>()) {
  const int status = uv_async_init(loop.raw(), wakeup_.get(), [](uv_async_t* wakeup) {
    static_cast<LogThreads*>(wakeup->data)->deliver();
  });
  QUORIS_ASSERT(status == 0);
  wakeup_->data = this;
  uv_unref(as_handle(wakeup_.get()));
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
  if (++pending_ == 1) uv_ref(as_handle(wakeup_.get()));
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
    finished_.splice(finished_.end(), own);
    lock.unlock();
    uv_async_send(wakeup_.get());
  }
}

// Runs in the poll phase, so the turn of this iteration is still to come.
void LogThreads::deliver() {
  std::list<Work> finished;
  {
    const std::scoped_lock lock(mutex_);
    finished.swap(finished_);
  }
  for (; !finished.empty(); finished.pop_front()) {
    if (--pending_ == 0) uv_unref(as_handle(wakeup_.get()));
    finished.front().done(std::move(finished.front().result));
  }
}

}  // namespace quoris::net
