#include "server/exec/notifications.h"

#include <fmt/format.h>

namespace quoris::server {

void Notifications::on_event(store::EventClass event_class, std::string_view name, DbIndex db,
                             std::string_view key) {
  if ((mask_ & static_cast<EventMask>(event_class)) == 0) return;
  const uint16_t shown_db = raw(layout_ ? layout_->number_of(db) : db);
  if ((mask_ & kOnKeyspace) != 0) {
    pubsub_.publish_event(db, fmt::format("__keyspace@{}__:{}", shown_db, key), name);
  }
  if ((mask_ & kOnKeyevent) != 0) {
    pubsub_.publish_event(db, fmt::format("__keyevent@{}__:{}", shown_db, name), key);
  }
}

}  // namespace quoris::server
