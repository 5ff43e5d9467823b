// Handlers of the commands that only Quoris has; their rows stand in quoris_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include <span>
#include <string_view>

#include "command/table.h"

namespace quoris::server {

class NodeContext;

void handle_consistency(NodeContext& context);
void handle_trace(NodeContext& context);

// True for CONSISTENCY ALL SET k v: a request that runs another one.
[[nodiscard]] bool runs_at_level(const command::Command& command,
                                 std::span<const std::string_view> arguments);

}  // namespace quoris::server
