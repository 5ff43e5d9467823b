#include "server/connection/backpressure.h"

#include <utility>

#include "base/fault_point.h"
#include "server/connection/session.h"

namespace quoris::server {

void Backpressure::stop_publisher(Session& session) {
  QUORIS_REACHED("server: a publisher waits for a link");
  stopped_.push_back(replies_.open_slot(session));
  replies_.hold(session);
}

void Backpressure::forget(Session& session) {
  const ReplyQueue* const queue = session.output().queue.get();
  if (queue == nullptr || queue->open_slots() < 2 || !replication_.has_begun()) return;
  replication_.requests().abandon_reads(raw(session.id()));
}

void Backpressure::begin_commands() {
  // Discard congestion caused by expiry and forwarded commands: no local client is responsible.
  static_cast<void>(replication_.take_congested_notification());
  if (stopped_.empty() || replication_.has_congested_link()) return;
  for (const SlotId slot : std::exchange(stopped_, {})) replies_.fill(slot, std::string_view());
}

}  // namespace quoris::server
