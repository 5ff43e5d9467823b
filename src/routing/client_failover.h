// ClientFailover: makes client libraries leave a node that is isolated, or that is degraded and
// was their master.
//
// Libraries ignore -UNAVAILABLE, and silently reopen a connection that was closed while idle. They
// look for another node when a connection is lost under a command. So this node closes the
// connection at its next data command, without running that command: a retry is safe.
//
// After a handover (sentinel/master_handover.h), the former master closes in the same way the
// connections that it has not dismissed at once.
//
// Only older connections are closed. A client that has no other address therefore reconnects, and
// gets service or an error that explains the problem. Connections at ANY or ONE stay, except after
// a handover.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/ids.h"
#include "command/table.h"
#include "resp/reply_writer.h"

namespace quoris::server {

class Connections;
class Runtime;
class Session;

class ClientFailover {
 public:
  using Arguments = std::span<const std::string_view>;

  ClientFailover(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // Decides which connections have to go. Called twice a second.
  void update(bool is_isolated);

  // Closes all present connections at their next data command, unless this node's role returns.
  void begin_handover();

  [[nodiscard]] bool is_active() const { return reason_ != Reason::none; }

  // Returns true if the session is being closed instead of running the command.
  // REQUIRES: is_active().
  [[nodiscard]] bool disconnect(Session& session, const command::Command& command,
                                Arguments arguments, resp::ReplyWriter& reply);

  // Answers a topology query with an error and returns true if this node is isolated. The client
  // then asks another node, instead of coming back here by an outdated map.
  [[nodiscard]] bool refuse_discovery(const Session& session, resp::ReplyWriter& reply) const;

 private:
  enum class Reason : uint8_t { none, isolated, replaced, handover };

  [[nodiscard]] bool must_leave(const Session& session) const;
  void redirect(const Session& session, const command::Command& command, Arguments arguments,
                resp::ReplyWriter& reply) const;

  Runtime& runtime_;
  Connections& connections_;
  Reason reason_ = Reason::none;
  bool was_master_ = false;   // this node was the client master when its trouble began
  uint32_t updates_ = 0;      // since reason_ changed
  SessionId cutoff_{0};       // the newest session that has to go
  SessionId next_cutoff_{0};  // takes effect after the current grace period
  // The newest session when this node last lost the role of master while it was healthy.
  SessionId master_cutoff_{0};
};

}  // namespace quoris::server
