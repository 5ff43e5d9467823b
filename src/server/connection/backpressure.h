// Backpressure: pauses a client whose commands fill the buffers for other nodes.
//
// A client is paused while too many bytes of its commands are unanswered (reply_queue.h), and after
// it publishes a message to a congested link. Its socket is not read meanwhile, so TCP slows it
// down. Replies are bounded at the primary (cluster/data/deferred_requests.h).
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

  // Called after the session's command has run or has been forwarded.
  void after_command(Session& session, std::span<const std::string_view> arguments) {
    size_t bytes = 0;
    for (const std::string_view argument : arguments) bytes += argument.size();
    if (bytes >= ReplyQueue::kChargedMin) [[unlikely]]
      replies_.charge(session, bytes);
    if (replication_.take_congested_notification()) [[unlikely]]
      stop_publisher(session);
  }

  // Resumes publishers once no link is congested. Called each turn, just before client commands.
  void begin_commands();

  // Drops the reads of a closing session, whose large replies would only delay other clients.
  void forget(Session& session);

 private:
  void stop_publisher(Session& session);

  Replies& replies_;
  member::Replication& replication_;
  std::vector<SlotId> stopped_;  // empty reply slots that keep publishers paused
};

}  // namespace quoris::server
