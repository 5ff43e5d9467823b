// CommandRouter: what the dispatcher asks of the part that sends commands to the primaries of their
// keys.
//
// A node that serves no replicated data has none. Router (routing/router.h) implements it.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/exec/planned_key.h"

namespace quoris::server {

class Session;

// What became of a command.
enum class Routed : uint8_t {
  here,   // it is not about shared data: this node runs it
  wraps,  // the same, but outside a batch, so that the command inside it can take any route
  away,   // its reply comes by itself, or an error was written
  later,  // nothing was done: the session waits for a read barrier, and the command comes again
};

class CommandRouter {
 public:
  virtual ~CommandRouter() = default;

  // REQUIRES: the command has passed the gates of its connection and isn't queued.
  [[nodiscard]] virtual Routed route(Session& session, const command::Command& command,
                                     std::span<const std::string_view> arguments, PlannedKey key,
                                     resp::ReplyWriter& reply) = 0;

  // Returns true if the command must wait for its connection's earlier ones. The session is then
  // paused until they have ended. `command` is null if it is unknown.
  [[nodiscard]] virtual bool holds_back(Session& session, const command::Command* command) = 0;

  // May make the session wait for the read barrier of its next command, which has these arguments.
  // That saves planning the pipeline twice. REQUIRES: none of its commands is planned.
  virtual void look_ahead(Session& session, std::span<const std::string_view> arguments) = 0;

  // Called after a turn's commands for a session that still waits for a read barrier.
  virtual void cover_input(Session& session) = 0;

  // Returns true if the command will probably run on this node, where its key is in `db`. The next
  // finish_prefetching() then prefetches the partition's state.
  [[nodiscard]] virtual bool prefetch_if_local(const command::Command& command, DbIndex db) = 0;
  virtual void finish_prefetching() = 0;

  // Returns true if the command has keys in several slots, and the session can't use transactions
  // across partitions.
  [[nodiscard]] virtual bool lies_apart(const Session& session, const command::Command& command,
                                        std::span<const std::string_view> arguments) const = 0;

  // Returns true if the command needs memory, and a node with one of its keys is known to be full.
  [[nodiscard]] virtual bool lacks_memory_for(const Session& session,
                                              const command::Command& command,
                                              std::span<const std::string_view> arguments) = 0;
};

}  // namespace quoris::server
