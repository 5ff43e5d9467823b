// The conditions that a node finds in its own state. They alone decide its readiness.
#pragma once

#include "base/conditions/raised.h"

namespace quoris::server {

struct MonitoringParts;

// Includes those that other modules have raised. It is cheap enough for every tick.
[[nodiscard]] RaisedConditions node_conditions(MonitoringParts& node);

// Returns what full memory means at this site: refused writes, or a paused link.
[[nodiscard]] Condition memory_full_condition(MonitoringParts& node);

// Returns true while a full sync from a source is replacing the data of this node or its cluster.
[[nodiscard]] bool is_in_full_sync(const MonitoringParts& node);

// Returns true if one of this node's conditions keeps it from serving clients.
[[nodiscard]] bool has_unavailable_condition(MonitoringParts& node);

}  // namespace quoris::server
