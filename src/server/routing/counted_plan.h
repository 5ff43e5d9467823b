// Makes a split command appear once in MONITOR and the statistics: whole, on the client's node.
// Its parts add only their time and their errors, where they run.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "command/table.h"
#include "server/routing/plan.h"

namespace quoris::server {

class CommandReporter;

// Wraps a plan from plan_scatter(). A command that stays one request is counted where it runs.
// REQUIRES: all members have release 0.5.0, and `arguments` are valid until the plan has started.
[[nodiscard]] std::unique_ptr<Plan> count_once(std::unique_ptr<Plan> plan,
                                               CommandReporter& reporter,
                                               const command::Command& command,
                                               std::span<const std::string_view> arguments);

}  // namespace quoris::server
