// Handlers of EVAL and SCRIPT with their families. The rows are in script_rows.cc.
#pragma once

#include "command/data_context.h"

namespace quoris::server {

class NodeContext;

void handle_eval(command::DataContext& context);
void handle_eval_ro(command::DataContext& context);
void handle_evalsha(command::DataContext& context);
void handle_evalsha_ro(command::DataContext& context);

void handle_script_debug(NodeContext& context);
void handle_script_exists(NodeContext& context);
void handle_script_flush(NodeContext& context);
void handle_script_help(NodeContext& context);
void handle_script_kill(NodeContext& context);
void handle_script_load(NodeContext& context);
void handle_script_show(NodeContext& context);

}  // namespace quoris::server
