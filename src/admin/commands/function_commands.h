// Handlers of FCALL and FUNCTION. Rows in function_rows.cc.
#pragma once

namespace quoris::command {
class DataContext;
}

namespace quoris::server {

class NodeContext;

void handle_fcall(command::DataContext& context);
void handle_fcall_ro(command::DataContext& context);

void handle_function_delete(NodeContext& context);
void handle_function_dump(NodeContext& context);
void handle_function_flush(NodeContext& context);
void handle_function_help(NodeContext& context);
void handle_function_kill(NodeContext& context);
void handle_function_list(NodeContext& context);
void handle_function_load(NodeContext& context);
void handle_function_restore(NodeContext& context);
void handle_function_stats(NodeContext& context);

}  // namespace quoris::server
