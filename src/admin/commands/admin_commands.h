// Handlers of the commands on the node as a whole; their rows stand in server_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include <string_view>

#include "base/ids.h"
#include "resp/reply_writer.h"
#include "server/settings/settings.h"

namespace quoris::server {

class NodeContext;

void handle_time(NodeContext& context);
void handle_role(NodeContext& context);
void handle_wait(NodeContext& context);
void handle_waitaof(NodeContext& context);
void handle_waitconverged(NodeContext& context);
void handle_shutdown(NodeContext& context);
void handle_lolwut(NodeContext& context);
void handle_debug(NodeContext& context);

}  // namespace quoris::server
