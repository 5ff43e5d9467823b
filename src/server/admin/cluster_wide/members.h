// What the commands that act on all nodes share: when they can run, and whom they wait for.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/ids.h"

namespace quoris::server {

class NodeContext;
struct Modules;

// Writes an error and returns false unless the command can query all members and wait for them.
// REQUIRES: this node is in a cluster.
[[nodiscard]] bool may_query_members(NodeContext& context);

// Returns the members that must answer but are not in `heard`. Members that are down or loading
// their data need not answer.
[[nodiscard]] std::vector<NodeNumber> missing_members(Modules& node,
                                                      std::span<const NodeNumber> heard);

// Returns the names of the members, as in "node2, node3".
[[nodiscard]] std::string member_names(Modules& node, std::span<const NodeNumber> members);

}  // namespace quoris::server
