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
struct Modules;

// Hides the secrets among the names and values that begin at argument `first`.
void redact_secrets(NodeContext& context, size_t first);

// Lets the node's edge act on a setting that has just changed, if it needs to.
[[nodiscard]] Status apply_on_edge(Modules& node, const SettingRow& row);

// Does the work of CONFIG SET, and replies.
void change_settings(NodeContext& context, std::span<const Settings::Change> changes);

void handle_config_get(NodeContext& context);
void handle_config_set(NodeContext& context);
void handle_config_resetstat(NodeContext& context);
void handle_config_rewrite(NodeContext& context);
void handle_config_help(NodeContext& context);

}  // namespace quoris::server
