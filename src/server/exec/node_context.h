// NodeContext: what the handler of a node command (CLIENT, CONFIG, INFO, MULTI ...) sees: the node,
// the calling session, arguments and reply.
//
// Made by Dispatcher for one command.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "resp/reply_writer.h"
#include "server/connection/session.h"

namespace quoris::server {

struct Modules;  // admin/modules.h; opaque here

// `Parts` is what the handler's module may use of the node: Modules, or one of its bases.
template <class Parts>
class ContextOf {
 public:
  ContextOf(Parts& node, Session& session, const command::Command& command,
            std::span<const std::string_view> arguments, resp::ReplyWriter& reply,
            std::vector<size_t>& redacted)
      : node_(node),
        session_(session),
        command_(command),
        arguments_(arguments),
        reply_(reply),
        redacted_(redacted) {}

  template <class Wider>
  // NOLINTNEXTLINE(google-explicit-constructor): converts as a reference to a derived class does
  ContextOf(const ContextOf<Wider>& wider)
      : ContextOf(wider.node_, wider.session_, wider.command_, wider.arguments_, wider.reply_,
                  wider.redacted_) {}

  [[nodiscard]] Parts& node() { return node_; }

  [[nodiscard]] Session& session() { return session_; }

  // The row that was called; for a container's subcommand the subcommand's.
  [[nodiscard]] const command::Command& command() const { return command_; }

  // arguments()[0] is the command's name.
  [[nodiscard]] std::span<const std::string_view> arguments() const { return arguments_; }

  [[nodiscard]] std::string_view argument(size_t index) const { return arguments_[index]; }

  [[nodiscard]] size_t count() const { return arguments_.size(); }

  [[nodiscard]] resp::ReplyWriter& reply() { return reply_; }

  // Keeps an argument (a password) out of the slow log and MONITOR.
  void redact(size_t index) { redacted_.push_back(index); }

  // Keeps this argument and all that follow it out of the slow log and MONITOR.
  void redact_from(size_t index) {
    for (; index < arguments_.size(); ++index) redact(index);
  }

  // False inside EXEC: what would wait answers at once as if its time were up.
  [[nodiscard]] bool may_block() const { return !session_.in_exec(); }

 private:
  template <class>
  friend class ContextOf;

  Parts& node_;
  Session& session_;
  const command::Command& command_;
  std::span<const std::string_view> arguments_;
  resp::ReplyWriter& reply_;
  std::vector<size_t>& redacted_;
};

class NodeContext : public ContextOf<Modules> {
 public:
  using ContextOf::ContextOf;
};

}  // namespace quoris::server
