#include "net/uv_stream.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "net/os_error.h"
#include "net/socket_dialog.h"
#include "net/sockets.h"

namespace quoris::net {

namespace {

// No event tells that the kernel has sent everything. The checks' interval doubles up to this.
constexpr uint64_t kDrainCheckMsMax = 1'000;

// The first pieces of `chain`, at most `limit_bytes` of them, as libuv wants them.
// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): `buffers` is filled up to `count`
struct Slice {
  std::array<uv_buf_t, kPiecesPerWrite> buffers;
  unsigned count = 0;
  size_t bytes = 0;
};

void fill_slice(Slice& slice, const ByteChain& chain, std::vector<std::string_view>& pieces,
                size_t limit_bytes) {
  pieces.clear();
  chain.pieces(pieces, kPiecesPerWrite);
  for (const std::string_view piece : pieces) {
    const size_t size = std::min(piece.size(), limit_bytes - slice.bytes);
    if (size == 0) break;
    // libuv doesn't write to it; its type serves reading too.
    slice.buffers[slice.count++] =
        uv_buf_init(const_cast<char*>(piece.data()), static_cast<unsigned>(size));
    slice.bytes += size;
  }
  QUORIS_ASSERT(slice.count > 0);
}

// Like uv_try_write(), whose write() costs more because it passes through the kernel's file layer.
int try_send(int descriptor, std::string_view bytes) {
  const ssize_t sent = send(descriptor, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent >= 0) return static_cast<int>(sent);
  return errno == EINTR || errno == ENOBUFS ? UV_EAGAIN : uv_translate_sys_error(errno);
}

// Receives input that nobody looks at.
std::span<char> scrap_buffer() {
  thread_local std::array<char, size_t{16} * 1024> scrap;
  return scrap;
}

std::string unix_text(const sockaddr_un& address, socklen_t length) {
  const auto* path = static_cast<const char*>(address.sun_path);
  const size_t longest = length - std::min<size_t>(length, offsetof(sockaddr_un, sun_path));
  return std::string(path, strnlen(path, longest)) + ":0";
}

// While a script holds the loop, a reply gets only one write. A new socket's send buffer is too
// small for the metrics of a large cluster. If this fails, the rest is sent after the script.
void reserve_send_buffer(int descriptor) {
  constexpr int kWantedBytes = 256 * 1024;
  int bytes = 0;
  socklen_t length = sizeof bytes;
  if (getsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &bytes, &length) != 0) return;
  if (bytes < kWantedBytes) setsockopt(descriptor, SOL_SOCKET, SO_SNDBUF, &kWantedBytes, length);
}

}  // namespace

// A write that libuv has not finished, and all that waits behind it.
struct UvStream::WriteQueue {
  uv_write_t request{};
  ByteChain chain;
  size_t in_flight = 0;        // bytes at the chain's front that libuv has
  UvStream* stream = nullptr;  // null: it is gone, or has failed
};

UvStream::UvStream(EventLoop& loop, bool is_unix)
    : loop_(loop), socket_(make_uv_handle<Socket>()), unix_(is_unix) {}

Result<std::unique_ptr<UvStream>> UvStream::open_tcp(EventLoop& loop, FileDescriptor socket,
                                                     const SocketAddress& peer) {
  std::unique_ptr<UvStream> self(new UvStream(loop, false));
  self->peer_ = peer;
  uv_tcp_init(loop.raw(), &self->socket_->tcp);
  self->socket()->data = self.get();
  if (const int status = uv_tcp_open(&self->socket_->tcp, socket.get()); status != 0) {
    return uv_error("cannot accept a connection", status);
  }
  self->descriptor_ = socket.release();
  return self;
}

Result<std::unique_ptr<UvStream>> UvStream::open_unix(EventLoop& loop, FileDescriptor socket) {
  std::unique_ptr<UvStream> self(new UvStream(loop, true));
  uv_pipe_init(loop.raw(), &self->socket_->pipe, 0);
  self->socket()->data = self.get();
  if (const int status = uv_pipe_open(&self->socket_->pipe, socket.get()); status != 0) {
    return uv_error("cannot accept a connection", status);
  }
  self->descriptor_ = socket.release();
  return self;
}

UvStream::~UvStream() {
  if (queue_ != nullptr) {
    // Closing the handle cancels the write, and its callback frees the queue. libuv reads no
    // more of the bytes, so a node that is short of memory gets them back at once.
    queue_->chain.clear();
    queue_->stream = nullptr;
  } else if (!input_ended_) {
    discard_unread();
  }
  socket()->data = nullptr;
}

void UvStream::attach(StreamHandler& handler) {
  QUORIS_ASSERT(handler_ == nullptr);
  handler_ = &handler;
  start_reading();
}

void UvStream::run_deferred() {
  if (state_ <= State::lingering || handler_ == nullptr) return;
  if (state_ == State::finishing && (queue_ != nullptr || waits_for_kernel())) return;
  state_ = State::closed;
  drain_timer_.reset();
  std::exchange(handler_, nullptr)->on_closed();
}

// Reading.

void UvStream::start_reading() {
  if (reading_ || paused_ || input_ended_ || state_ > State::lingering || handler_ == nullptr) {
    return;
  }
  const int status = uv_read_start(
      socket(),
      [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
        auto* self = static_cast<UvStream*>(handle->data);
        const std::span<char> room = self->next_read_buffer();
        *buffer = uv_buf_init(room.data(), static_cast<unsigned>(room.size()));
      },
      [](uv_stream_t* stream, ssize_t count, const uv_buf_t*) {
        auto* self = static_cast<UvStream*>(stream->data);
        if (self != nullptr && count != 0) self->read_done(count);
      });
  if (status != 0) {
    fail();
    return;
  }
  reading_ = true;
}

void UvStream::stop_reading() {
  if (!reading_) return;
  uv_read_stop(socket());
  reading_ = false;
}

std::span<char> UvStream::next_read_buffer() {
  if (read_turn_ != loop_.turn()) {
    read_turn_ = loop_.turn();
    read_bytes_ = 0;
  }
  over_quota_ = read_bytes_ >= kReadPerTurnBytes;
  if (over_quota_) return {};
  const std::span<char> room = state_ == State::open ? handler_->read_buffer() : scrap_buffer();
  return room.first(std::min(room.size(), kReadPerTurnBytes - read_bytes_));
}

void UvStream::read_done(ssize_t count) {
  if (count > 0) {
    read_bytes_ += static_cast<uint32_t>(count);
    if (state_ == State::open) handler_->on_read(static_cast<size_t>(count));
    return;  // the stream may be gone
  }
  if (count == UV_ENOBUFS) {
    // No room for it. When that is for fairness the socket stays watched, and as it is still
    // readable the next poll returns at once.
    if (!over_quota_) stop_reading();
    return;
  }
  input_ended_ = true;
  if (count != UV_EOF) {
    fail();
    return;
  }
  stop_reading();
  if (state_ == State::open && handler_->on_end()) return;
  state_ = State::finishing;
  loop_.defer(*this);
}

void UvStream::pause_reading() {
  paused_ = true;
  stop_reading();
}

void UvStream::resume_reading() {
  paused_ = false;
  start_reading();
}

bool UvStream::has_hung_up() const { return net::has_hung_up(descriptor()); }

void UvStream::read_now() {
  if (!reading_) return;
  const std::span<char> room = next_read_buffer();
  if (room.empty()) return;
  const ssize_t count = recv(descriptor(), room.data(), room.size(), MSG_DONTWAIT);
  if (count <= 0) return;  // ends and errors wait for the loop
  reserve_send_buffer(descriptor());
  read_done(count);
}

// Writing.

void UvStream::write(ByteChain&& bytes) {
  if (bytes.empty() || state_ == State::closed || drain_timer_ != nullptr) {
    bytes.clear();
    return;
  }
  if (queue_ != nullptr) {
    queue_->chain.splice(std::move(bytes));
    return;
  }
  if (write_now(bytes) != 0) {
    bytes.clear();
    fail_write();
    return;
  }
  if (bytes.empty()) {
    bytes.clear();
    return;
  }
  queue_ = new WriteQueue;
  queue_->chain = std::move(bytes);
  queue_->stream = this;
  queue_->request.data = queue_;
  start_slice();
}

// Writes until the socket is full or a slice's worth is through; 0 or libuv's error.
int UvStream::write_now(ByteChain& bytes) {
  const int socket_descriptor = descriptor();
  size_t budget = kSliceBytes;
  while (!bytes.empty() && budget > 0) {
    Slice slice;
    fill_slice(slice, bytes, loop_.scratch_pieces(), budget);
    const int written = slice.count == 1
                            ? try_send(socket_descriptor, {slice.buffers[0].base, slice.bytes})
                            : uv_try_write(socket(), slice.buffers.data(), slice.count);
    if (written == UV_EAGAIN) return 0;
    if (written < 0) return written;
    send_queue_.note_sent(socket_descriptor, static_cast<size_t>(written));
    bytes.consume(static_cast<size_t>(written));
    if (static_cast<size_t>(written) < slice.bytes) return 0;
    budget -= slice.bytes;
  }
  return 0;
}

void UvStream::start_slice() {
  Slice slice;
  fill_slice(slice, queue_->chain, loop_.scratch_pieces(), kSliceBytes);
  queue_->in_flight = slice.bytes;
  const int status =
      uv_write(&queue_->request, socket(), slice.buffers.data(), slice.count, &on_slice_done);
  if (status == 0) return;
  delete std::exchange(queue_, nullptr);
  fail_write();
}

void UvStream::on_slice_done(uv_write_t* request, int status) {
  auto* queue = static_cast<WriteQueue*>(request->data);
  if (queue->stream == nullptr) {
    delete queue;
    return;
  }
  queue->stream->slice_done(status);
}

void UvStream::slice_done(int status) {
  if (status != 0) {
    delete std::exchange(queue_, nullptr);
    fail_write();
    return;
  }
  send_queue_.note_sent(descriptor(), queue_->in_flight);
  queue_->chain.consume(std::exchange(queue_->in_flight, 0));
  if (!queue_->chain.empty()) {
    start_slice();
    return;
  }
  delete std::exchange(queue_, nullptr);
  loop_.request_turn();
  if (state_ == State::lingering) shutdown(descriptor(), SHUT_WR);
  if (state_ == State::finishing) loop_.defer(*this);
  if (handler_ != nullptr) handler_->on_drained();  // the stream may be gone
}

size_t UvStream::pending() const { return queue_ == nullptr ? 0 : queue_->chain.memory(); }

std::unique_ptr<Dialog> UvStream::begin_dialog() {
  if (state_ != State::open || queue_ != nullptr) return nullptr;
  return std::make_unique<SocketDialog>(descriptor());
}

// Closing.

// What is unread is the copy's to read.
void UvStream::leave_to_copy() {
  stop_reading();
  input_ended_ = true;
}

void UvStream::close_after_write() {
  if (state_ != State::open) return;
  stop_reading();
  state_ = State::finishing;
  if (queue_ == nullptr) loop_.defer(*this);
}

void UvStream::half_close() {
  if (state_ != State::open || input_ended_) return close_after_write();
  state_ = State::lingering;
  if (queue_ == nullptr) shutdown(descriptor(), SHUT_WR);
  resume_reading();
}

bool UvStream::waits_for_kernel() {
  if (unix_ || !has_unsent_bytes(descriptor())) return false;
  if (drain_timer_ == nullptr) {
    shutdown(descriptor(), SHUT_WR);
    drain_timer_ = make_uv_handle<uv_timer_t>();
    uv_timer_init(loop_.raw(), drain_timer_.get());
    drain_timer_->data = this;
  }
  const uint64_t interval_ms =
      std::clamp<uint64_t>(2 * uv_timer_get_repeat(drain_timer_.get()), 1, kDrainCheckMsMax);
  const auto check = [](uv_timer_t* timer) {
    auto* self = static_cast<UvStream*>(timer->data);
    self->loop_.defer(*self);
  };
  uv_timer_start(drain_timer_.get(), check, interval_ms, interval_ms);
  return true;
}

void UvStream::fail_write() {
  if (!reads_after_write_error_ || !reading_) return fail();
  // Whatever the error was, later writes must fail too, and reading must reach an end.
  shutdown(descriptor(), SHUT_RDWR);
}

void UvStream::fail() {
  if (state_ == State::closed) return;
  stop_reading();
  state_ = State::closed;
  input_ended_ = true;
  // The socket is closed with the stream; until then the write fails or stays, without us.
  if (queue_ != nullptr) std::exchange(queue_, nullptr)->stream = nullptr;
  loop_.defer(*this);
}

void UvStream::discard_unread() const {
  const int socket_descriptor = descriptor();
  if (socket_descriptor < 0) return;
  const std::span<char> scrap = scrap_buffer();
  for (size_t discarded = 0; discarded < kDiscardBytes;) {
    const ssize_t count = recv(socket_descriptor, scrap.data(), scrap.size(), MSG_DONTWAIT);
    if (count <= 0) return;
    discarded += static_cast<size_t>(count);
  }
}

size_t UvStream::unsent() const {
  if (queue_ == nullptr) return 0;
  return queue_->chain.size() - queue_->in_flight + uv_stream_get_write_queue_size(socket());
}

size_t UvStream::send_queue() const { return send_queue_bytes(descriptor()); }

void UvStream::reset_on_close() const {
  if (queue_ == nullptr && send_queue() == 0) return;
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  setsockopt(descriptor(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

// Addresses.

std::string UvStream::peer_address() const { return unix_ ? local_address() : peer_.text(); }

std::string UvStream::local_address() const {
  sockaddr_storage address{};
  socklen_t length = sizeof address;
  if (getsockname(descriptor(), reinterpret_cast<sockaddr*>(&address), &length) != 0) return "?:0";
  if (unix_) return unix_text(reinterpret_cast<const sockaddr_un&>(address), length);
  return SocketAddress::from(reinterpret_cast<const sockaddr*>(&address)).text();
}

bool UvStream::is_local() const { return unix_ || peer_.is_loopback(); }

}  // namespace quoris::net
