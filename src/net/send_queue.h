// SendQueue: keeps count of the bytes that the kernel holds for one socket, and for all sockets of
// the thread. A container is charged for them.
//
// Measuring costs a system call for each socket, so a write only adds to a counter. The sockets
// that have sent something are measured together, once they have sent 1 MiB and 4 KiB each on
// average. So the total is too low by at most that much.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quoris::net {

class SendQueue {
 public:
  SendQueue() = default;
  ~SendQueue();
  SendQueue(const SendQueue&) = delete;
  SendQueue& operator=(const SendQueue&) = delete;

  // REQUIRES: the socket stays open as long as this object lives.
  void note_sent(int socket, size_t bytes);

  // Both return the result of the last measurement.
  [[nodiscard]] size_t bytes() const { return bytes_; }

  [[nodiscard]] static uint64_t total_bytes();

  // Measures the queues again that were not empty, because they drain without notice.
  static void refresh_all();

 private:
  static void measure_all(bool skips_empty);
  void unlist();

  // The list has the sockets that have sent something since they were last found empty.
  SendQueue* next_ = nullptr;
  SendQueue** link_ = nullptr;  // points to this object; null if it is not in the list
  int socket_ = -1;
  uint32_t bytes_ = 0;
};

}  // namespace quoris::net
