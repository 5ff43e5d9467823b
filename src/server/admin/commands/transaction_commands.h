// Handlers of MULTI and its family; their rows stand in transaction_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include <string_view>

#include "command/table.h"

namespace quoris::server {

class Node;
class NodeContext;
class Session;

// True if a key that the session watches has changed since: its EXEC will fail. Also tells CLIENT
// LIST; counts as no access to the keys.
[[nodiscard]] bool watched_keys_changed(Node& node, Session& session);

// Call this when a command is answered with the error `code`. If the command is a WATCH, the next
// EXEC runs nothing: a client that pipelines both sees the error too late.
void note_failed_watch(Session& session, const command::Command& command, std::string_view code);

void handle_multi(NodeContext& context);
void handle_exec(NodeContext& context);
void handle_discard(NodeContext& context);
void handle_watch(NodeContext& context);
void handle_unwatch(NodeContext& context);

}  // namespace quoris::server
