// What the commands that act on all nodes share: when they can run, and whom they wait for.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"

namespace quoris::server {

class NodeContext;
struct Modules;

// Writes an error and returns false unless the command can query all members and wait for them.
// REQUIRES: this node is in a cluster.
[[nodiscard]] bool may_query_members(NodeContext& context);

// Returns true if the node serves replicated data, and the reply may wait for other nodes.
[[nodiscard]] bool may_await_members(NodeContext& context);

// The reply of a command that waits for other nodes. It keeps its place among the other replies.
class LaterReply {
 public:
  // The connection's next commands run meanwhile.
  explicit LaterReply(NodeContext& context);

  // The connection's next commands wait for this reply.
  [[nodiscard]] static LaterReply holding(NodeContext& context);

  // REQUIRES: it is called once.
  void write(const std::function<void(resp::ReplyWriter&)>& writer) const;

 private:
  Replies* replies_;
  SlotId slot_;
  resp::Protocol protocol_;
};

// Returns the members that must answer but are not in `heard`. Members that are down or loading
// their data need not answer.
[[nodiscard]] std::vector<NodeNumber> missing_members(Modules& node,
                                                      std::span<const NodeNumber> heard);

// Returns the names of the members, as in "node2, node3".
[[nodiscard]] std::string member_names(Modules& node, std::span<const NodeNumber> members);

}  // namespace quoris::server
