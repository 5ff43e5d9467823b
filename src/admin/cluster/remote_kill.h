// SCRIPT KILL and FUNCTION KILL for a script that runs on another node.
#pragma once

namespace quoris::server {

class NodeContext;

// Answers SCRIPT KILL or FUNCTION KILL: ends the script that runs here, or else one on another
// node. As in Redis, the reply waits until that script ends or runs past busy-reply-threshold.
void kill_script(NodeContext& context, bool is_function);

}  // namespace quoris::server
