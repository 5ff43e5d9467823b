// The conditions about lost data: losses that await consent, and those that have happened.
#pragma once

#include "cluster/topology/cluster_map.h"
#include "monitoring/verdict/verdict.h"

namespace quoris::server {

struct SettingValues;

void add_loss_conditions(const topology::ClusterMap& map, const SettingValues& values,
                         Verdict& verdict);

}  // namespace quoris::server
