// Handlers of CLIENT's subcommands for clients that keep values. Rows in client_rows.cc.
#pragma once

namespace quoris::server {

class NodeContext;

void handle_client_tracking(NodeContext& context);
void handle_client_caching(NodeContext& context);
void handle_client_trackinginfo(NodeContext& context);
void handle_client_getredir(NodeContext& context);

}  // namespace quoris::server
