// Aio: reads and writes of O_DIRECT files that the reactor starts itself, by Linux AIO.
//
// The kernel reports completions through an eventfd, which the loop polls. Unlike io_uring, these
// system calls pass the default filters of container runtimes. Without O_DIRECT, submit() blocks.
//
// Invariants: each request that submit() has started completes once, in any order, and never inside
// submit(). A turn follows each completion. The destructor waits for the requests in flight, and
// drops their results.
// Limits: the capacity. All processes of a machine share fs.aio-max-nr, by default 65,536 requests.
#pragma once

#include <linux/aio_abi.h>
#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <span>

#include "base/result.h"
#include "net/event_loop.h"
#include "net/file_descriptor.h"
#include "net/uv_handle.h"

namespace quoris::net {

// Uninitialized memory for direct I/O.
class AlignedBuffer {
 public:
  // The address, the file offset and the size of a direct transfer are multiples of this.
  static constexpr size_t kAlignment = 4096;

  AlignedBuffer() = default;

  explicit AlignedBuffer(size_t size)
      : bytes_(static_cast<char*>(::operator new(size, std::align_val_t{kAlignment}))),
        size_(size) {}

  [[nodiscard]] std::span<char> bytes() const { return {bytes_.get(), bytes_ ? size_ : 0}; }

 private:
  struct Free {
    void operator()(char* bytes) const { ::operator delete(bytes, std::align_val_t{kAlignment}); }
  };

  std::unique_ptr<char, Free> bytes_;
  size_t size_ = 0;
};

class Aio {
 public:
  struct Request {
    enum class Kind : uint8_t { read, write };

    Kind kind = Kind::read;
    int file = -1;
    uint64_t offset = 0;
    std::span<char> buffer = {};  // must outlive the request
    uint64_t tag = 0;             // identifies the request to OnDone
    // With false, the request fails with EAGAIN instead of waiting for a lock or the page cache.
    bool may_block = true;
  };

  // `result` is the number of bytes, or a negated errno. It may call submit(), but not wait().
  using OnDone = std::function<void(uint64_t tag, int64_t result)>;

  // Fails where the kernel or a filter refuses AIO. REQUIRES: `loop` outlives the result, and runs
  // once more afterwards.
  [[nodiscard]] static Result<std::unique_ptr<Aio>> open(EventLoop& loop, size_t capacity,
                                                         OnDone on_done);
  ~Aio();
  Aio(const Aio&) = delete;
  Aio& operator=(const Aio&) = delete;

  // Starts requests in order, until the capacity is used or the kernel refuses one. Returns how
  // many have started. If none has, it returns a negated errno, which is EAGAIN without room.
  // REQUIRES: there is a request.
  [[nodiscard]] int64_t submit(std::span<const Request> requests);

  // Blocks until a request has completed, but at most for `timeout_us`. Then it calls OnDone for
  // all that have completed, and returns their number.
  size_t wait(uint64_t timeout_us);

  [[nodiscard]] size_t in_flight() const { return in_flight_; }

  [[nodiscard]] size_t room() const { return capacity_ - in_flight_; }

 private:
  Aio(EventLoop& loop, size_t capacity, OnDone on_done);

  size_t deliver(uint64_t timeout_us);

  EventLoop& loop_;
  size_t capacity_;
  OnDone on_done_;
  aio_context_t context_ = 0;
  FileDescriptor wakeup_;
  UvPtr<uv_poll_t> poll_;
  size_t in_flight_ = 0;
};

}  // namespace quoris::net
