// Figures of a node and its cluster that several reports show: INFO, STATUS, METRICS, CLUSTER PLAN.
#pragma once

#include <cstddef>
#include <string>

#include "base/histogram.h"
#include "view/node_table.h"

namespace quoris::server {

struct NodeView;

// By which others know the node.
[[nodiscard]] const std::string& shown_name(NodeView& node);

// The node hears a majority of its cluster. False: it runs alone.
[[nodiscard]] bool hears_majority(NodeView& node);

// Counts the processed commands, except for those that the console polls.
[[nodiscard]] uint64_t client_requests(NodeView& node);

// How long clients have waited, in nanoseconds. In a cluster: for requests on data, from their
// beginning until their answer may leave, copies and all. Of a node that runs alone: as long as
// the commands ran that client_requests() counts.
[[nodiscard]] Histogram client_latency(NodeView& node);

// All that is to be done by the map as it is. REQUIRES: the node is a member, `view` is its own.
[[nodiscard]] PlanStatus present_plan(NodeView& node, const ClusterView& view);

// Copies that this node has, or is given.
struct LocalReplicaCounts {
  size_t led = 0;  // those that it is primary of
  size_t held = 0;
  size_t in_sync = 0;
};

// REQUIRES: the node shares data.
[[nodiscard]] LocalReplicaCounts local_replica_counts(NodeView& node);

}  // namespace quoris::server
