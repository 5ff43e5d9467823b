#include "net/aio.h"

#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <utility>

#include "base/assert.h"
#include "base/units.h"
#include "net/os_error.h"

namespace quoris::net {

namespace {

// The requests or completions of one system call.
constexpr size_t kAioBatchMax = 32;

iocb control_block(const Aio::Request& request, int wakeup) {
  iocb block{};
  block.aio_data = request.tag;
  block.aio_rw_flags = request.may_block ? 0 : RWF_NOWAIT;
  block.aio_lio_opcode =
      request.kind == Aio::Request::Kind::read ? IOCB_CMD_PREAD : IOCB_CMD_PWRITE;
  block.aio_fildes = static_cast<uint32_t>(request.file);
  block.aio_buf = reinterpret_cast<uintptr_t>(request.buffer.data());
  block.aio_nbytes = request.buffer.size();
  block.aio_offset = static_cast<int64_t>(request.offset);
  block.aio_flags = IOCB_FLAG_RESFD;
  block.aio_resfd = static_cast<uint32_t>(wakeup);
  return block;
}

}  // namespace

Aio::Aio(EventLoop& loop, size_t capacity, OnDone on_done)
    : loop_(loop),
      capacity_(capacity),
      on_done_(std::move(on_done)),
      poll_(make_uv_handle<uv_poll_t>()) {}

Result<std::unique_ptr<Aio>> Aio::open(EventLoop& loop, size_t capacity, OnDone on_done) {
  std::unique_ptr<Aio> aio(new Aio(loop, capacity, std::move(on_done)));
  aio->wakeup_ = FileDescriptor(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!aio->wakeup_ || syscall(SYS_io_setup, capacity, &aio->context_) != 0) {
    const int error = errno;
    return os_error("cannot set up Linux AIO", error);
  }
  const int status = uv_poll_init(loop.raw(), aio->poll_.get(), aio->wakeup_.get());
  QUORIS_ASSERT(status == 0);
  aio->poll_->data = aio.get();
  uv_poll_start(aio->poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) {
    Aio& self = *static_cast<Aio*>(poll->data);
    // The counter is cleared first, so a completion that misses this delivery causes another one.
    eventfd_t count = 0;
    eventfd_read(self.wakeup_.get(), &count);
    self.deliver(0);
  });
  uv_unref(as_handle(aio->poll_.get()));
  return aio;
}

Aio::~Aio() {
  if (context_ != 0) syscall(SYS_io_destroy, context_);
}

int64_t Aio::submit(std::span<const Request> requests) {
  QUORIS_ASSERT(!requests.empty());
  // NOLINTBEGIN(cppcoreguidelines-pro-type-member-init): only the filled elements are read
  std::array<iocb, kAioBatchMax> blocks;
  std::array<iocb*, kAioBatchMax> pointers;
  // NOLINTEND(cppcoreguidelines-pro-type-member-init)
  size_t started = 0;
  int error = EAGAIN;
  while (started < requests.size() && room() > 0) {
    const size_t count = std::min({requests.size() - started, room(), kAioBatchMax});
    for (size_t i = 0; i < count; ++i) {
      blocks[i] = control_block(requests[started + i], wakeup_.get());
      pointers[i] = &blocks[i];
    }
    const long taken = syscall(SYS_io_submit, context_, count, pointers.data());
    if (taken < 0) error = errno;
    if (taken <= 0) break;
    started += static_cast<size_t>(taken);
    in_flight_ += static_cast<size_t>(taken);
  }
  if (started == 0) return -error;
  // Only requests in flight keep the loop alive.
  uv_ref(as_handle(poll_.get()));
  return static_cast<int64_t>(started);
}

size_t Aio::wait(uint64_t timeout_us) {
  const size_t delivered = deliver(timeout_us);
  if (delivered > 0) loop_.request_turn();
  return delivered;
}

size_t Aio::deliver(uint64_t timeout_us) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): the kernel fills it
  std::array<io_event, kAioBatchMax> events;
  timespec timeout{.tv_sec = static_cast<time_t>(timeout_us / kUsPerSecond),
                   .tv_nsec = static_cast<long>(timeout_us % kUsPerSecond * kNsPerUs)};
  size_t delivered = 0;
  // OnDone may start further requests. Those that complete at once must not prolong this call.
  for (const size_t most = in_flight_; delivered < most; timeout = {}) {
    const long count = retried([&] {
      return syscall(SYS_io_getevents, context_, 1L, events.size(), events.data(), &timeout);
    });
    QUORIS_ASSERT(count >= 0);
    for (const io_event& event : std::span(events).first(static_cast<size_t>(count))) {
      --in_flight_;
      ++delivered;
      on_done_(event.data, event.res);
    }
    if (std::cmp_less(count, events.size())) break;
  }
  if (in_flight_ == 0) uv_unref(as_handle(poll_.get()));
  return delivered;
}

}  // namespace quoris::net
