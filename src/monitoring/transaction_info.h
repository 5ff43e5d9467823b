// The Transactions section of INFO and its metrics, both from one table.
#pragma once

#include <span>

#include "monitoring/metrics.h"
#include "server/stats/info_writer.h"

namespace quoris::server {

struct MonitoringParts;

void write_transactions_section(MonitoringParts& node, InfoWriter& out);

[[nodiscard]] std::span<const Metric> transaction_metrics();

}  // namespace quoris::server
