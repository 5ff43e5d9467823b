// Notifications: keyspace events as messages, as notify-keyspace-events asks for them.
//
// An event of a class that is asked for is published on __keyspace@<db>__:<key> (K), the event
// being the message, and then on __keyevent@<db>__:<event> (E), the key being the message.
// Source: redis.io, "Redis keyspace notifications".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/exec/pubsub.h"
#include "server/settings/event_mask.h"
#include "store/events.h"
#include "store/partition_layout.h"

namespace quoris::server {

class Notifications final : public store::KeyspaceEvents {
 public:
  explicit Notifications(PubSub& pubsub) : pubsub_(pubsub) {}

  void set_events(EventMask mask) { mask_ = mask; }

  // From now on the store's databases are keyspaces of partitions.
  void use_layout(store::PartitionLayout layout) { layout_ = layout; }

  // Null while nothing is asked for, or nobody is subscribed.
  [[nodiscard]] store::KeyspaceEvents* listener() {
    const bool wanted = (mask_ & (kOnKeyspace | kOnKeyevent)) != 0;
    return wanted && pubsub_.has_subscribers() ? this : nullptr;
  }

  void on_event(store::EventClass event_class, std::string_view name, DbIndex db,
                std::string_view key) override;

 private:
  PubSub& pubsub_;
  EventMask mask_ = 0;
  std::optional<store::PartitionLayout> layout_;
};

}  // namespace quoris::server
