// What CONFIG SET changes, and CLUSTER CONFIG: settings for all nodes, which map_config.h applies.
#pragma once

#include <span>

#include "server/exec/node_context.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

struct NodeView;

// Changes this node's settings. Writes an error and returns false if it changes nothing.
[[nodiscard]] bool change_own_settings(ContextOf<NodeView> context,
                                       std::span<const Settings::Change> changes);

// Does the work of CONFIG SET on a member, and replies: rows with `all_nodes` change on all nodes,
// and others on this one. Inside MULTI the reply does not wait for the other nodes.
// REQUIRES: the changes leave `requirepass` and the rows with `in_map` as they are.
void change_member_settings(ContextOf<NodeView> context, std::span<const Settings::Change> changes);

// Logs a client's change of a setting on which data or access depend.
void log_setting_change(NodeView& node, std::string_view client, const SettingRow& row);

// Hides the secrets among the names and values that begin at argument `first`.
void redact_secrets(ContextOf<NodeView> context, size_t first);

// True if CLUSTER CONFIG SET accepts the setting.
[[nodiscard]] bool can_be_cluster_wide(const SettingRow& row);

void handle_cluster_config(ContextOf<NodeView> context);

}  // namespace quoris::server
