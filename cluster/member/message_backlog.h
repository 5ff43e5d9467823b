// MessageBacklog: the Pub/Sub messages that wait for room in the link to one node.
//
// Messages that are dropped here are replaced by `messages_lost` notices. The other node then
// disconnects their subscribers, so that none misses a message without noticing. Pure.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "cluster/member/notification.h"

namespace quoris::member {

class MessageBacklog {
 public:
  // A backlog above this size is dropped when the next message comes. The memory budget may drop a
  // smaller one.
  static constexpr size_t kBytesMax = size_t{256} << 20;
  // If the names of the lost channels take more, one notice stands for all channels.
  static constexpr size_t kLostNameBytesMax = size_t{64} << 10;

  // The backlogs of all nodes share a part.
  using Part = std::shared_ptr<const Notification>;

  void add(Part part);
  void note_lost(std::string_view channel);
  void note_all_lost();
  void drop();

  // Passes the notices and then the parts to `send`, until it returns false.
  void drain(const std::function<bool(const Notification&)>& send);

  [[nodiscard]] bool empty() const { return parts_.empty() && lost_name_bytes_ == 0; }

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  std::deque<Part> parts_;
  size_t bytes_ = 0;
  std::set<std::string, std::less<>> lost_;
  size_t lost_name_bytes_ = 0;
};

}  // namespace quoris::member
