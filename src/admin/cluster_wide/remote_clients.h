// CLIENT UNBLOCK, CLIENT KILL ID and CLIENT KILL USER for the connections of other nodes.
//
// A pool behind a load balancer sends these commands to any node. A client's id names its node
// (Clients::node_of()), so the command is passed on to that node.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "cluster/member/notification.h"

namespace quoris::server {

class ClientFilter;
class NodeContext;
struct Modules;

// The values are sent between nodes.
enum class ClientAction : uint8_t { unblock = 1, unblock_with_error = 2, kill = 3 };

// Applies the action on the client's node, and replies 1 if it had an effect, or else 0.
// REQUIRES: the action is not `kill` of the caller's own connection.
void act_on_client(NodeContext& context, SessionId id, ClientAction action);

// Runs CLIENT KILL with filters on this node and on the nodes of the filter's ids, or on all nodes
// for USER, and replies with the number of closed connections.
void kill_clients(NodeContext& context, const ClientFilter& filter);

void answer_client_action(Modules& node, const member::Notification& query);

}  // namespace quoris::server
