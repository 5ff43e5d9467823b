// The sections of INFO that tell of the cluster: cluster, raft, gossip, consistency.
//
// All but `cluster_enabled` are our own; there is only `cluster` where there is no cluster.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "cluster/member/status.h"

namespace quoris::server {

class InfoWriter;
struct Modules;

void write_cluster_section(Modules& node, InfoWriter& out);
void write_raft_section(Modules& node, InfoWriter& out);
void write_gossip_section(Modules& node, InfoWriter& out);
void write_consistency_section(Modules& node, InfoWriter& out);

// The part of `replication` that tells of copies: nothing where data is not replicated.
void write_replica_info(Modules& node, InfoWriter& out);

// All zeros without a cluster.
[[nodiscard]] member::BusStats channel_of(Modules& node);

// "1,2,7"; empty for none.
[[nodiscard]] std::string format_numbers(const std::vector<NodeNumber>& numbers);

}  // namespace quoris::server
