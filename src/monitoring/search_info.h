// The Search section of INFO and its metrics, both from one table. They describe this node's
// replicas, and name no index, because a user may lack the rights to it.
#pragma once

#include <span>

#include "monitoring/metrics.h"
#include "server/stats/info_writer.h"

namespace quoris::server {

struct MonitoringParts;

void write_search_section(MonitoringParts& node, InfoWriter& out);

[[nodiscard]] std::span<const Metric> search_metrics();

}  // namespace quoris::server
