// Handlers of CONFIG's subcommands; their rows stand in server_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include <cstddef>
#include <span>

#include "base/result.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

class NodeContext;

// Does the work of CONFIG SET, and replies.
void change_settings(NodeContext& context, std::span<const Settings::Change> changes);

void handle_config_get(NodeContext& context);
void handle_config_set(NodeContext& context);
void handle_config_resetstat(NodeContext& context);
void handle_config_rewrite(NodeContext& context);
void handle_config_help(NodeContext& context);

}  // namespace quoris::server
