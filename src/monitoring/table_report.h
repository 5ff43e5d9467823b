// Collects the sizes of a node's tables (base/table_sizes.h), for INFO tables and the metrics.
#pragma once

#include <span>

#include "base/table_sizes.h"
#include "monitoring/metrics.h"
#include "server/stats/info_writer.h"

namespace quoris::server {

[[nodiscard]] TableSizes table_sizes(MonitoringParts& node);

void write_tables_section(MonitoringParts& node, InfoWriter& out);
[[nodiscard]] std::span<const Metric> table_metrics();

}  // namespace quoris::server
