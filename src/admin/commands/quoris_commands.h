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

}  // namespace quoris::server
