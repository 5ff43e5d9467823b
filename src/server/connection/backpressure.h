// Backpressure: stops a client whose commands fill the buffers for other nodes.
//
// A client stops while too many bytes of its commands are unanswered (reply_queue.h), and after it
// has published a message behind a long queue on a link. Its socket is not read meanwhile, so TCP
// slows it down. Replies are bounded at the primary (cluster/data/deferred_requests.h).
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "cluster/member/replication.h"
#include "server/connection/replies.h"

namespace quoris::server {

class Backpressure {
 public:
  Backpressure(Replies& replies, member::Replication& replication)
      : replies_(replies), replication_(replication) {}

  // The session's command has run, or is on its way.
  void after_command(Session& session, std::span<const std::string_view> arguments) {
    size_t bytes = 0;
    for (const std::string_view argument : arguments) bytes += argument.size();
    if (bytes >= ReplyQueue::kChargedMin) [[unlikely]]
      replies_.charge(session, bytes);
    if (replication_.take_congested_notification()) [[unlikely]]
      stop_publisher(session);
  }

  // Lets publishers go on if the links have room again. Each turn, just before clients' commands.
  void begin_commands();

  // The session is going away. Its large replies would hold up other clients for nothing.
  void forget(Session& session);

 private:
  void stop_publisher(Session& session);

  Replies& replies_;
  member::Replication& replication_;
  std::vector<SlotId> stopped_;  // empty replies for which publishers wait
};

}  // namespace quoris::server
