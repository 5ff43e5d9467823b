// What the commands about the cluster share: when they can run, and whom they wait for.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/exec/node_context.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

// Returns this node's cluster state. On a standalone node, writes an error and returns null.
[[nodiscard]] member::Member* clustered(ContextOf<NodeView> context);
// Like clustered(), for the commands of Redis Cluster: also fails with cluster-client-mode single.
[[nodiscard]] member::Member* in_cluster_mode(ContextOf<NodeView> context);
// Like clustered(), but also fails if this node has not been admitted yet.
[[nodiscard]] member::Member* as_member(ContextOf<NodeView> context);

// Writes an error and returns false unless the command can query all members and wait for them.
// REQUIRES: this node is in a cluster.
[[nodiscard]] bool may_query_members(ContextOf<NodeView> context);

// Returns true if the reply may wait for other nodes.
[[nodiscard]] bool may_delay_reply(ContextOf<NodeView> context);
// The same, and the node serves replicated data.
[[nodiscard]] bool may_await_members(ContextOf<NodeView> context);

// The reply of a command that waits for other nodes. It keeps its place among the other replies.
class LaterReply {
 public:
  // The connection's next commands run meanwhile.
  explicit LaterReply(ContextOf<NodeView> context);

  // The connection's next commands wait for this reply.
  [[nodiscard]] static LaterReply holding(ContextOf<NodeView> context);

  // REQUIRES: it is called once.
  void write(const std::function<void(resp::ReplyWriter&)>& writer) const;

 private:
  Replies* replies_;
  SlotId slot_;
  resp::Protocol protocol_;
};

// Returns the members that must answer but are not in `heard`. Members that are down or loading
// their data need not answer.
[[nodiscard]] std::vector<NodeNumber> missing_members(NodeView& node,
                                                      std::span<const NodeNumber> heard);

// Returns the names of the members, as in "node2, node3".
[[nodiscard]] std::string member_names(NodeView& node, std::span<const NodeNumber> members);

}  // namespace quoris::server
