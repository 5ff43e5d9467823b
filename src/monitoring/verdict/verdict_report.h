// The verdict in INFO, STATUS and METRICS.
#pragma once

#include <span>

#include "base/json_writer.h"
#include "monitoring/metrics.h"

namespace quoris::server {

class InfoWriter;
struct MonitoringParts;

void write_conditions_section(MonitoringParts& node, InfoWriter& out);
void write_verdict_status(MonitoringParts& node, JsonWriter& out);
[[nodiscard]] std::span<const Metric> verdict_metrics();

}  // namespace quoris::server
