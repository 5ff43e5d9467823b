// The conditions that a member finds in the cluster map, in gossip and in its peers' reports.
#pragma once

#include "monitoring/verdict/verdict.h"

namespace quoris::server {

// REQUIRES: the node is a member, and `verdict` has its own conditions.
void add_cluster_conditions(MonitoringParts& node, Verdict& verdict);

}  // namespace quoris::server
