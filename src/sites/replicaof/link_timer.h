// LinkTimer: runs one task later, outside of turns, unless the timer is destroyed first.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "server/runtime/runtime.h"

namespace quoris::server {

class LinkTimer {
 public:
  LinkTimer(Runtime& runtime, std::function<void()> task)
      : timers_(runtime.env().timers), task_(std::move(task)) {}

  ~LinkTimer() { timers_.cancel(id_); }

  LinkTimer(const LinkTimer&) = delete;
  LinkTimer& operator=(const LinkTimer&) = delete;

  [[nodiscard]] bool is_set() const { return id_ != TimerId{0}; }

  // Does nothing if the timer is set.
  void set(uint64_t delay_us) {
    if (is_set()) return;
    id_ = timers_.schedule(delay_us, [this] {
      id_ = TimerId{0};
      task_();
    });
  }

 private:
  Timers& timers_;
  std::function<void()> task_;
  TimerId id_{0};
};

}  // namespace quoris::server
