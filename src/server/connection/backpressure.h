// Backpressure: pauses a client whose commands fill the buffers for other nodes.
//
// A client is paused while too many bytes of its commands are unanswered (reply_queue.h), and after
// it publishes a message to a congested link. Its socket is not read meanwhile, so TCP slows it
// down. Replies are bounded at the primary (cluster/data/primary/deferred_requests.h).
//
// All clients of the node also share one window of open requests. A client is paused once it uses
// as much of the window as is still free, until its own requests have ended. So busy clients get
// about equal shares, and a client without open requests never waits, even if a failed node keeps
// the window full.
// Source: Choudhury and Hahne, "Dynamic queue length thresholds" (1998).
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "cluster/member/replication.h"
#include "server/connection/replies.h"

namespace quoris::server {

class Backpressure {
 public:
  Backpressure(Replies& replies, member::Replication& replication)
      : replies_(replies), replication_(replication) {}

  // Called after the session's command has run or has been forwarded.
  void after_command(Session& session, std::span<const std::string_view> arguments) {
    const size_t bytes = total_length(arguments);
    if (bytes >= ReplyQueue::kChargedMin) [[unlikely]]
      replies_.charge(session, bytes);
    after_publishing(session);
    if (command_cost_ > 0) enforce_window(session);
  }

  void after_publishing(Session& session) {
    if (replication_.take_congested_notification()) [[unlikely]]
      stop_publisher(session);
  }

  // Limits the bytes of the open requests. Their number is not affected.
  void set_memory_limit(size_t bytes);

  // Counts a request as open. Returns its cost, which must be passed to close_request() at its end.
  [[nodiscard]] size_t open_request(const member::Command& command);

  // The same for the commands of a segment, which has the session's last slot. It may pause the
  // session. `commands` includes the scripts.
  [[nodiscard]] size_t open_segment(Session& session, size_t commands, size_t scripts,
                                    size_t bytes);

  // Returns how many more small commands the session may open before a limit pauses it.
  [[nodiscard]] size_t room_for(const Session& session) const;

  void close_request(size_t cost, size_t commands = 1) {
    open_requests_ -= commands;
    window_used_ -= cost;
  }

  [[nodiscard]] size_t open_requests() const { return open_requests_; }

  // Returns about the memory of the open requests.
  [[nodiscard]] size_t open_bytes() const { return window_used_ / cost_per_byte_; }

  // Returns how often the window has paused a client.
  [[nodiscard]] uint64_t pauses() const { return pauses_; }

  // Resumes publishers once no link is congested. Called each turn, just before client commands.
  void begin_commands();

  // Drops the rest of a killed session's pipeline, which could otherwise run for seconds.
  void stop_killed(Session& session);

  // Drops the reads of a closing session, whose large replies would only delay other clients.
  void forget(Session& session);

 private:
  void stop_publisher(Session& session);
  void enforce_window(Session& session);

  Replies& replies_;
  member::Replication& replication_;
  std::vector<SlotId> stopped_;  // empty reply slots that keep publishers paused
  size_t open_requests_ = 0;
  size_t window_used_ = 0;
  size_t cost_per_byte_ = 1;
  size_t command_cost_ = 0;  // of the requests that the running command has opened
  uint64_t pauses_ = 0;
};

}  // namespace quoris::server
