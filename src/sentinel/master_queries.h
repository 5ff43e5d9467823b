// MasterQueries: delays replies that send clients to the master while that master seems dead.
//
// A client that has lost the master asks another node at once, half a second before the map names a
// successor. Many libraries give up if they are sent to the dead node again. So the reply waits
// until the master is reachable or replaced. Limits: one reply per session; replies are delayed
// only for the first seconds that the master seems dead, because a single broken link can last.
// Replies also wait for a pending handover (master_handover.h).
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "base/ids.h"
#include "base/table_sizes.h"
#include "resp/reply_writer.h"
#include "server/exec/node_context.h"
#include "view/cluster_view.h"

namespace quoris::server {

struct SentinelParts;

// Writes a reply from the view at the time when the reply is due.
using ViewReply = std::function<void(resp::ReplyWriter&, const ClusterView&)>;

// REQUIRES: `node` is a member.
[[nodiscard]] bool seems_dead(const ClusterView& view, NodeNumber node);

// See ClientFailover::refuse_discovery().
[[nodiscard]] bool refuse_discovery(ContextOf<SentinelParts> context);

// Replies to the command through `write`, now or later.
void reply_with_living_master(ContextOf<SentinelParts> context, ViewReply write);

class MasterQueries {
 public:
  explicit MasterQueries(SentinelParts& node) : node_(node) {}

  // Returns true if a reply from this view should wait.
  [[nodiscard]] bool should_delay(const ClusterView& view);

  // Blocks the command's session until the reply is due. REQUIRES: the command may block.
  void delay(ContextOf<SentinelParts> context, ViewReply write);

  // Sends the replies that are due. Called in every turn. REQUIRES: no command runs.
  void check();

  void report_tables(TableSizes& tables) const { tables.add("sentinel_queries", delayed_.size()); }

 private:
  SentinelParts& node_;
  uint64_t doubt_since_ns_ = 0;  // when a query first found the master suspect; 0 if it is not
  std::set<SessionId> delayed_;
};

}  // namespace quoris::server
