// Changes of the cluster map that a client asks for, and its answer when the map has them.
//
// Each step is made by the map as it is when its turn comes, proposed to the leader, and made anew
// if the map has changed meanwhile in a way that may not matter. Whoever waits may go away, be
// unblocked, or outlive the node: what was proposed comes about all the same.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/topology/map_change.h"
#include "resp/reply_writer.h"

namespace quoris::server {

class NodeContext;

// Nothing: the map has it already.
using ChangeStep = std::function<std::optional<topology::MapChange>(const topology::ClusterMap&)>;

// A member is to go, or stays after all.
[[nodiscard]] ChangeStep depart(NodeNumber member, bool departs);

// A setting of the map is to have this value, or none.
[[nodiscard]] ChangeStep set_to(std::string name, std::optional<std::string> value);

// Ends the client's wait, with an error unless that is empty.
using ChangeDone = std::function<void(std::string error)>;

// The client gets OK, or what `reply` writes, when the last step is applied here; an error ends the
// whole. If there is `then`, it runs after the last step and the client waits until it is done.
// REQUIRES: this node is a member.
void change_map(NodeContext& context, std::vector<ChangeStep> steps,
                std::function<void(resp::ReplyWriter&)> reply = {},
                std::function<void(const ChangeDone&)> then = {});

}  // namespace quoris::server
