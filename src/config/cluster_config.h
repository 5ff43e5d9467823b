// CLUSTER CONFIG SET, UNSET and GET: settings for all nodes, which map_config.h applies.
#pragma once

#include <span>

#include "server/exec/node_context.h"
#include "server/runtime/caller.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

struct NodeView;

// Returns the change that a plain CONFIG SET makes on all nodes, or null. Applications turn
// keyspace events on themselves, and each key's events come from its primary.
[[nodiscard]] const Settings::Change* find_cluster_wide_change(
    NodeView& node, ClientPort port, std::span<const Settings::Change> changes);

// Makes that change, and replies. Inside MULTI the reply does not wait for it.
void set_on_all_nodes(ContextOf<NodeView> context, const Settings::Change& change);

// Hides the secrets among the names and values that begin at argument `first`.
void redact_secrets(ContextOf<NodeView> context, size_t first);

// True if CLUSTER CONFIG SET accepts the setting.
[[nodiscard]] bool can_be_cluster_wide(const SettingRow& row);

void handle_cluster_config(ContextOf<NodeView> context);

}  // namespace quoris::server
