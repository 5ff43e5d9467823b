// MessageWatcher: hooks through which the simulator sees what a node receives from its peers.
//
// A watcher changes nothing in the node. Outside the simulator none is installed, and each call
// site costs one load and one predictable branch.
#pragma once

#include <cstdint>
#include <string_view>

namespace quoris::member {

class MessageWatcher {
 public:
  MessageWatcher(const MessageWatcher&) = delete;
  MessageWatcher& operator=(const MessageWatcher&) = delete;
  virtual ~MessageWatcher() = default;

  virtual void on_bus_message(std::string_view name) = 0;

  // `kind` is a Notification::Kind. The notification may have come through a relay.
  virtual void on_notification(uint8_t kind) = 0;

  // `bytes` is an encoded data::Item.
  virtual void on_item(std::string_view bytes) = 0;

  static inline MessageWatcher* installed = nullptr;

 protected:
  MessageWatcher() = default;
};

}  // namespace quoris::member
