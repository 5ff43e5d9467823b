// The replies of SENTINEL in a cluster, in the formats of redis-server 7.0.15's sentinel mode.
//
// They let applications that use Redis Sentinel fail over when their node dies. The master is the
// view's master, or this node if the view has none. All live nodes are shown as sentinels, and all
// except the master as replicas. No pings are sent for this, so all ping times are 0.
// Pure, over ClusterView. REQUIRES, for each view: this node is a member.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_writer.h"
#include "server/admin/cluster/cluster_view.h"

namespace quoris::server {

// Returns "mymaster", the name in Sentinel's manuals, and the cluster's name if that differs.
[[nodiscard]] std::vector<std::string> master_names(const topology::ClusterMap& map);

// Returns true if `name` is one of master_names().
[[nodiscard]] bool is_master_name(const ClusterView& view, std::string_view name);

// Writes the host and port of the master.
void write_master_address(resp::ReplyWriter& reply, const ClusterView& view);

// `serves` is true if this node knows the current master. Otherwise the master is shown as down, so
// that clients ask another node.
void write_master(resp::ReplyWriter& reply, const ClusterView& view, std::string_view name,
                  bool serves);

// Writes one entry for each of master_names().
void write_masters(resp::ReplyWriter& reply, const ClusterView& view, bool serves);

void write_sentinels(resp::ReplyWriter& reply, const ClusterView& view);
void write_replicas(resp::ReplyWriter& reply, const ClusterView& view);

// Writes the reply of CKQUORUM: OK if a majority of the nodes is alive, otherwise an error.
void write_quorum(resp::ReplyWriter& reply, const ClusterView& view);

}  // namespace quoris::server
