// Handlers of the commands on the node as a whole; their rows stand in server_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include <string_view>

#include "base/ids.h"
#include "resp/reply_writer.h"
#include "server/settings/settings.h"

namespace quoris::server {

class Node;
class NodeContext;
class Session;

void handle_time(NodeContext& context);
void handle_role(NodeContext& context);
void handle_wait(NodeContext& context);
void handle_waitaof(NodeContext& context);
void handle_waitconverged(NodeContext& context);
void handle_shutdown(NodeContext& context);
void handle_lolwut(NodeContext& context);
void handle_debug(NodeContext& context);

// What DEBUG OBJECT answers about a key that this node holds.
void write_debug_object(Node& node, DbIndex db, std::string_view key, resp::ReplyWriter& reply);

// Whether a setting as enable-debug-command lets this client use its command. The dispatcher asks
// before it queues or runs one: a refusal counts as a rejected call and breaks a MULTI.
[[nodiscard]] bool is_allowed(AccessLevel level, Session& session);

}  // namespace quoris::server
