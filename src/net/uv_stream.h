// UvStream: a client connection over libuv, TCP or unix socket.
//
// Reading goes straight into the handler's buffer. Writing tries the socket at once; what it
// doesn't take waits in one chain, of which libuv gets a slice at a time, and each slice's memory
// is freed when it is through. An idle connection holds no buffer.
//
// Invariants: on_closed() is called once, behind a turn, never from within a call of the handler
// or of write(); so requests that came with the end of the stream are executed first. A peer that
// only shut its sending side gets what is pending then, and what a handler that says so in on_end()
// sends later. The handler is not called after on_closed(). on_drained() is called from the loop,
// and only after output had to wait.
// An orderly close also waits until the kernel has sent all output, because the memory budget can
// neither count nor free the send queue of a closed socket.
// A pending write outlives a stream that is destroyed, but its bytes are freed with the stream.
// Limits: below. Errors: of a read or a write, they end in on_closed().
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "base/byte_chain.h"
#include "base/stream.h"
#include "net/deferred.h"
#include "net/event_loop.h"
#include "net/file_descriptor.h"
#include "net/send_queue.h"
#include "net/socket_address.h"
#include "net/uv_handle.h"

namespace quoris::net {

// Bytes read from one connection per turn. More: fewer turns for bulk loads. Less: a shorter wait
// for everybody else behind a flooding client (256 KiB take about 0.1 ms to read).
inline constexpr size_t kReadPerTurnBytes = 256UL * 1024;

// Bytes offered to the socket at once, by write() and per slice of what waits: the longest time
// one reader as fast as we are can hold the loop, and the memory that is freed late.
inline constexpr size_t kSliceBytes = 1024UL * 1024;

// Pieces of a chain per system call.
inline constexpr size_t kPiecesPerWrite = 64;

// Bytes read and thrown away when a connection with unread input is closed: else the system sends
// a reset, and the peer may lose our last words.
inline constexpr size_t kDiscardBytes = 256UL * 1024;

class UvStream final : public Stream, private Deferred {
 public:
  // Both take a connected, non-blocking socket; nothing is read before attach().
  [[nodiscard]] static Result<std::unique_ptr<UvStream>> open_tcp(EventLoop& loop,
                                                                  FileDescriptor socket,
                                                                  const SocketAddress& peer);
  [[nodiscard]] static Result<std::unique_ptr<UvStream>> open_unix(EventLoop& loop,
                                                                   FileDescriptor socket);

  ~UvStream() override;

  // Starts reading. REQUIRES: called once; `handler` lives as Stream says.
  void attach(StreamHandler& handler);

  // After a failed write, the handler gets the input that has arrived, and only then on_closed().
  void read_after_write_error() { reads_after_write_error_ = true; }

  void write(ByteChain&& bytes) override;
  [[nodiscard]] size_t pending() const override;
  void pause_reading() override;
  void resume_reading() override;
  [[nodiscard]] bool has_hung_up() const override;
  void read_now() override;
  void close_after_write() override;
  void half_close() override;
  [[nodiscard]] std::string peer_address() const override;
  [[nodiscard]] std::string local_address() const override;

  [[nodiscard]] int descriptor() const override { return descriptor_; }

  [[nodiscard]] bool is_local() const override;

  [[nodiscard]] bool is_unix() const override { return unix_; }

  [[nodiscard]] size_t unsent() const override;
  [[nodiscard]] size_t send_queue() const override;

  [[nodiscard]] size_t counted_send_queue() const override { return send_queue_.bytes(); }

  void reset_on_close() const override;

  [[nodiscard]] std::unique_ptr<Dialog> begin_dialog() override;
  void leave_to_copy() override;

  // What libuv needs per connection; the two kinds begin alike.
  union Socket {
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  };

 private:
  // lingering: input is discarded until it ends. finishing: nothing is read any more, what waits is
  // still sent. closed: nothing is sent any more either, on_closed() is due or was called.
  enum class State : uint8_t { open, lingering, finishing, closed };

  struct WriteQueue;

  UvStream(EventLoop& loop, bool is_unix);

  [[nodiscard]] uv_stream_t* socket() const { return &socket_->stream; }

  void run_deferred() override;

  void start_reading();
  void stop_reading();
  [[nodiscard]] std::span<char> next_read_buffer();
  void read_done(ssize_t count);

  [[nodiscard]] int write_now(ByteChain& bytes);
  void start_slice();
  void slice_done(int status);
  static void on_slice_done(uv_write_t* request, int status);

  // Returns true if the kernel has output left. The stream then ends its output, and checks again.
  [[nodiscard]] bool waits_for_kernel();

  void fail_write();
  // The connection is of no use any more: drops what waits, tells the handler behind the turn.
  void fail();
  void discard_unread() const;

  EventLoop& loop_;
  StreamHandler* handler_ = nullptr;
  UvPtr<Socket> socket_;
  WriteQueue* queue_ = nullptr;  // owned by libuv's pending write; null when nothing waits
  SendQueue send_queue_;
  UvPtr<uv_timer_t> drain_timer_;  // null until a close waits for the kernel
  uint64_t read_turn_ = 0;
  uint32_t read_bytes_ = 0;  // in read_turn_
  int descriptor_ = -1;      // a copy of the handle's, which is rarely in the cache for a reply
  SocketAddress peer_;
  State state_ = State::open;
  bool unix_ = false;
  bool reading_ = false;
  bool paused_ = false;
  bool reads_after_write_error_ = false;
  bool input_ended_ = false;  // end of the stream, or an error
  bool over_quota_ = false;   // the empty buffer that libuv was given was for fairness
};

// Ten thousand idle connections shall stay cheap; the session's own state comes on top.
static_assert(sizeof(UvStream) + sizeof(UvStream::Socket) < 512);

}  // namespace quoris::net
