// Changes of the cluster map that a client requests and waits for.
//
// Each step is built from the map at the time when it runs and is proposed to the leader. It is
// rebuilt and retried if a concurrent change made it stale. A proposal takes effect even if the
// client disconnects or is unblocked, or the node shuts down.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/topology/map_change.h"
#include "resp/reply_writer.h"
#include "server/exec/node_context.h"

namespace quoris::server {

struct NodeView;

// Builds one change from the current map. Returns nullopt if no change is needed.
using ChangeStep = std::function<std::optional<topology::MapChange>(const topology::ClusterMap&)>;

// Returns a step that marks a member as departing, or clears that mark.
[[nodiscard]] ChangeStep depart(NodeNumber member, bool departs);

// Returns a step that sets a setting in the map, or removes it if `value` is nullopt.
[[nodiscard]] ChangeStep set_to(std::string name, std::optional<std::string> value);

// Ends the client's wait. An empty `error` means success.
using ChangeDone = std::function<void(std::string error)>;

// Runs the steps in order. The client gets OK, or what `reply` writes, once the last step is
// applied on this node. An error skips the remaining steps. `then`, if given, runs after the last
// step, and the client waits for it too.
// REQUIRES: this node is a member.
void change_map(ContextOf<NodeView> context, std::vector<ChangeStep> steps,
                std::function<void(resp::ReplyWriter&)> reply = {},
                std::function<void(const ChangeDone&)> then = {});

// The same for a client without a session. Dropping the result skips later steps and `done`.
[[nodiscard]] std::shared_ptr<void> start_map_change(NodeView& node, std::vector<ChangeStep> steps,
                                                     std::function<void(const ChangeDone&)> then,
                                                     ChangeDone done);

}  // namespace quoris::server
