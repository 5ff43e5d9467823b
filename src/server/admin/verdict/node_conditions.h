// The conditions that a node finds in its own state. They alone decide its readiness.
#pragma once

#include "base/conditions/raised.h"

namespace quoris::server {

struct Modules;

// Includes those that other modules have raised. It is cheap enough for every tick.
[[nodiscard]] RaisedConditions node_conditions(Modules& node);

}  // namespace quoris::server
