// DirectWriter: starts the log's direct writes from the reactor (Disk::submit_direct).
//
// The loop busy-polls while Linux AIO has the write. A write for which the reactor would block goes
// to a thread of the log instead: XFS has to update the file's timestamps once per tick, and
// cached pages have to be dropped. So does the first write after a pause.
//
// Invariants: `done` is never called inside submit(). The destructor drops its result.
// Limits: one write at a time. Its buffer keeps the size of the largest write.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/aio.h"
#include "net/event_loop.h"
#include "net/log_threads.h"

namespace quoris::net {

class DirectWriter {
 public:
  // Both must stay valid until `done` is destroyed.
  struct Target {
    int file = -1;  // with O_DIRECT and O_DSYNC
    std::string_view path = {};
  };

  // REQUIRES: `loop` outlives this. `threads` is destroyed first, as its job uses the buffer.
  DirectWriter(EventLoop& loop, LogThreads& threads) : loop_(loop), threads_(threads) {}

  ~DirectWriter() { loop_.set_busy_polling(false); }

  DirectWriter(const DirectWriter&) = delete;
  DirectWriter& operator=(const DirectWriter&) = delete;

  [[nodiscard]] Status submit(Target target, uint64_t offset,
                              std::span<const std::string_view> pieces,
                              std::function<void(Status)> done);

 private:
  [[nodiscard]] std::span<char> gather(std::span<const std::string_view> pieces);
  [[nodiscard]] Status open_aio();
  void on_aio_done(int64_t result);
  void finish(Status status);
  void hand_to_thread();
  [[nodiscard]] Status status_of(int64_t result) const;

  EventLoop& loop_;
  LogThreads& threads_;
  AlignedBuffer buffer_;
  Aio::Request request_;
  std::string_view path_;
  std::function<void(Status)> done_;  // null: no write is in flight
  uint64_t ended_ns_ = 0;             // of the last write, or 0
  // Opened for the first write, since a context delays the exit of a process by some milliseconds.
  std::unique_ptr<Aio> aio_;
};

}  // namespace quoris::net
