// What SENTINEL answers in a cluster, in the formats of redis-server 7.0.15's sentinel mode.
//
// Applications that find their server by Redis Sentinel go on when their node dies. The master is
// the view's, or this node if the view has none. All living nodes are sentinels, and all of them
// but the master are replicas.
// Nobody is pinged for this: times since the last ping are 0.
// Pure, over ClusterView. REQUIRES of each view: this node is a member.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "server/admin/cluster/cluster_view.h"

namespace quoris::server {

// The one that Sentinel's manuals use, and the cluster's own if that is another.
[[nodiscard]] std::vector<std::string> master_names(const topology::ClusterMap& map);

// One of them.
[[nodiscard]] bool is_master_name(const ClusterView& view, std::string_view name);

// Host and port of the master.
void write_master_address(resp::ReplyWriter& reply, const ClusterView& view);

// `serves`: this node knows the present master. If not, it shows the master as down, so that
// clients ask another node.
void write_master(resp::ReplyWriter& reply, const ClusterView& view, std::string_view name,
                  bool serves);

// One for each name.
void write_masters(resp::ReplyWriter& reply, const ClusterView& view, bool serves);

void write_sentinels(resp::ReplyWriter& reply, const ClusterView& view);
void write_replicas(resp::ReplyWriter& reply, const ClusterView& view);

// Whether so many nodes live that they can decide.
void write_quorum(resp::ReplyWriter& reply, const ClusterView& view);

}  // namespace quoris::server
