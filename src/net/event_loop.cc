#include "net/event_loop.h"

#include <poll.h>
#include <sched.h>

#include <csignal>

#include "base/assert.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

// The longest spin before a sleep. Shorter: more writes of a fast disk end in a wake-up. Longer:
// more CPU is wasted on a write that is late.
constexpr uint64_t kBusyPollNs = 300'000;

}  // namespace

Result<std::unique_ptr<EventLoop>> EventLoop::open() {
  std::signal(SIGPIPE, SIG_IGN);
  std::unique_ptr<EventLoop> self(new EventLoop);
  auto loop = std::make_unique<uv_loop_t>();
  if (const int status = uv_loop_init(loop.get()); status != 0) {
    return uv_error("cannot start the event loop", status);
  }
  self->loop_ = std::move(loop);

  self->check_ = make_uv_handle<uv_check_t>();
  uv_check_init(self->raw(), self->check_.get());
  self->check_->data = self.get();
  uv_check_start(self->check_.get(), [](uv_check_t* check) {
    static_cast<EventLoop*>(check->data)->finish_iteration();
  });
  // The loop lives by its sockets and timers, not by this.
  uv_unref(as_handle(self->check_.get()));

  self->idle_ = make_uv_handle<uv_idle_t>();
  uv_idle_init(self->raw(), self->idle_.get());

  // libuv runs the oldest prepare handle last. So a NestedLoop has done its work before the spin.
  self->prepare_ = make_uv_handle<uv_prepare_t>();
  uv_prepare_init(self->raw(), self->prepare_.get());
  self->prepare_->data = self.get();
  uv_prepare_start(self->prepare_.get(), [](uv_prepare_t* prepare) {
    static_cast<EventLoop*>(prepare->data)->busy_poll();
  });
  uv_unref(as_handle(self->prepare_.get()));
  return self;
}

EventLoop::~EventLoop() {
  if (loop_ == nullptr) return;
  check_.reset();
  idle_.reset();
  prepare_.reset();
  uv_walk(
      raw(), [](uv_handle_t* handle, void*) { QUORIS_ASSERT(uv_is_closing(handle) != 0); },
      nullptr);
  uv_run(raw(), UV_RUN_DEFAULT);
  QUORIS_ASSERT(uv_loop_close(raw()) == 0);
}

void EventLoop::run() { uv_run(raw(), UV_RUN_DEFAULT); }

void EventLoop::run_once() { uv_run(raw(), UV_RUN_NOWAIT); }

void EventLoop::stop() { uv_stop(raw()); }

void EventLoop::request_turn() {
  if (uv_is_active(as_handle(idle_.get())) != 0) return;
  uv_idle_start(idle_.get(), [](uv_idle_t*) {});
}

void EventLoop::defer(Deferred& deferred) {
  if (!deferred.linked()) deferred.insert_before(deferred_);
  request_turn();
}

// The yield lets the kernel's worker run that completes a direct write.
void EventLoop::busy_poll() {
  if (!wants_busy_polling_ || !may_busy_poll_ || uv_backend_timeout(raw()) == 0) return;
  ++busy_polls_;
  pollfd events{.fd = uv_backend_fd(raw()), .events = POLLIN, .revents = 0};
  const uint64_t end_ns = uv_hrtime() + kBusyPollNs;
  while (::poll(&events, 1, 0) == 0 && uv_hrtime() < end_ns) sched_yield();
}

void EventLoop::finish_iteration() {
  if (turn_handler_ != nullptr) turn_handler_->run_turn();
  ++turn_;
  run_deferred();
  if (wants_turn() || deferred_.linked()) {
    request_turn();
  } else {
    uv_idle_stop(idle_.get());
  }
}

void EventLoop::run_deferred() {
  DeferredLink batch;
  batch.take_over(deferred_);
  while (batch.linked()) {
    auto* deferred = static_cast<Deferred*>(batch.next());
    deferred->unlink();
    deferred->run_deferred();
  }
}

}  // namespace quoris::net
