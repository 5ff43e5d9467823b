#include "net/send_queue.h"

#include <utility>

#include "net/sockets.h"

namespace quoris::net {
namespace {

constexpr uint64_t kUnmeasuredBytesMin = 1 << 20;
constexpr uint64_t kUnmeasuredBytesPerSocket = 4096;

struct SendQueueList {
  SendQueue* first = nullptr;
  uint64_t count = 0;
  uint64_t bytes = 0;
  uint64_t unmeasured_bytes = 0;
};

constinit thread_local SendQueueList send_queues;

}  // namespace

SendQueue::~SendQueue() {
  if (link_ != nullptr) unlist();
}

void SendQueue::note_sent(int socket, size_t bytes) {
  SendQueueList& all = send_queues;
  if (link_ == nullptr) [[unlikely]] {
    socket_ = socket;
    next_ = std::exchange(all.first, this);
    link_ = &all.first;
    if (next_ != nullptr) next_->link_ = &next_;
    ++all.count;
  }
  all.unmeasured_bytes += bytes;
  if (all.unmeasured_bytes < kUnmeasuredBytesMin ||
      all.unmeasured_bytes < all.count * kUnmeasuredBytesPerSocket) [[likely]] {
    return;
  }
  all.unmeasured_bytes = 0;
  measure_all(false);
}

uint64_t SendQueue::total_bytes() { return send_queues.bytes; }

void SendQueue::refresh_all() {
  if (send_queues.bytes > 0) measure_all(true);
}

void SendQueue::measure_all(bool skips_empty) {
  for (SendQueue* next = send_queues.first; next != nullptr;) {
    SendQueue& queue = *std::exchange(next, next->next_);
    if (skips_empty && queue.bytes_ == 0) continue;
    const auto bytes = static_cast<uint32_t>(send_queue_bytes(queue.socket_));
    send_queues.bytes = send_queues.bytes - std::exchange(queue.bytes_, bytes) + bytes;
    if (bytes == 0) queue.unlist();
  }
}

void SendQueue::unlist() {
  send_queues.bytes -= std::exchange(bytes_, 0);
  --send_queues.count;
  if (next_ != nullptr) next_->link_ = link_;
  *std::exchange(link_, nullptr) = next_;
}

}  // namespace quoris::net
