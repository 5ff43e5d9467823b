// The conditions that a node finds in its own state. They alone decide its readiness.
#pragma once

#include "base/conditions/raised.h"

namespace quoris::server {

struct Modules;

// Includes those that other modules have raised. It is cheap enough for every tick.
[[nodiscard]] RaisedConditions node_conditions(Modules& node);

// Returns what full memory means at this site: refused writes, or a paused link.
[[nodiscard]] Condition memory_full_condition(Modules& node);

// Returns true while a full sync from a source is replacing the data of this node or its cluster.
[[nodiscard]] bool is_in_full_sync(const Modules& node);

}  // namespace quoris::server
