// The INFO sections about the cluster: cluster, raft, gossip and consistency.
//
// Only `cluster_enabled` comes from Redis. On a standalone node, raft and gossip have no fields.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "cluster/member/status.h"
#include "server/runtime/caller.h"

namespace quoris::server {

class InfoWriter;
struct MonitoringParts;

void write_cluster_section(MonitoringParts& node, ClientPort port, InfoWriter& out);
void write_raft_section(MonitoringParts& node, InfoWriter& out);
void write_gossip_section(MonitoringParts& node, InfoWriter& out);
void write_consistency_section(MonitoringParts& node, InfoWriter& out);

// Writes the replica fields of INFO replication, or nothing if data is not replicated.
void write_replica_info(MonitoringParts& node, InfoWriter& out);

// Returns the statistics of the cluster bus, which are all zero on a standalone node.
[[nodiscard]] member::BusStats channel_of(MonitoringParts& node);

// Returns a comma-separated list such as "1,2,7".
[[nodiscard]] std::string format_numbers(const std::vector<NodeNumber>& numbers);

}  // namespace quoris::server
