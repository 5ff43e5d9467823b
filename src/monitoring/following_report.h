// Followers and a standby's lag, as metrics and as part of STATUS.
#pragma once

#include <span>

#include "base/json_writer.h"
#include "monitoring/metrics.h"

namespace quoris::server {

struct Verdict;

[[nodiscard]] std::span<const Metric> following_metrics();

// Writes the members `backups`, `followers` and `source`.
void write_following_status(MonitoringParts& node, JsonWriter& out);

void add_follower_conditions(MonitoringParts& node, Verdict& verdict);

}  // namespace quoris::server
