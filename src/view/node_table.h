// The replies of NODES, RING and CLUSTER PLAN.
//
// Without arguments, NODES and RING return an aligned table for people, one simple string per line.
// redis-cli prints those unchanged in RESP2 and RESP3. It would quote a bulk string and escape its
// newlines, at least in RESP2, and a map per node takes four or eight lines. Programs should use
// NODES FULL and RING KEY, which return maps (flat arrays in RESP2) that may gain fields. Pure,
// over ClusterView and plain statistics.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/move_progress.h"
#include "cluster/topology/split_policy.h"
#include "resp/reply_writer.h"
#include "server/stats/text_table.h"
#include "view/cluster_view.h"
#include "view/domain_loss.h"

namespace quoris::server {

class Fields;

// Returns the NODES table, ordered by node number. While rebalancing runs or is paused, a column
// shows how many replicas have moved to each node, or off a leaving one. `moves` must match the
// view's map. `effects` comes from effects_of_failures() and is shown if any failure has an effect.
[[nodiscard]] std::vector<std::string> node_table(
    const ClusterView& view, const topology::MoveStats& moves = {},
    const std::vector<std::string_view>& effects = {});

// Returns LEADER or FOLLOWER. A standalone node is its own leader.
[[nodiscard]] std::string_view role_of(const ClusterView& view, const topology::Member& member);

// Writes the reply of NODES FULL. `details` has one entry per member of the view. The field
// partitions-replica counts all of a member's replicas, including those where it is the primary.
void write_nodes_full(resp::ReplyWriter& reply, const ClusterView& view,
                      const std::vector<member::MemberDetails>& details,
                      const topology::MoveStats& moves = {});

// Returns the RING table. For each member it shows the primaries, all replicas, incoming replicas,
// the share of the cluster's replicas, and the keys. `keys` has the count that each member
// reported, in map order, or nullopt if it reported none.
[[nodiscard]] std::vector<std::string> ring_table(const ClusterView& view,
                                                  const std::vector<std::optional<uint64_t>>& keys);

struct PlanStatus {
  topology::Plan plan{};                         // the complete plan
  topology::MoveStats moves{};                   // the progress of `plan`
  std::vector<member::MemberDetails> details{};  // one per member, in map order
  bool is_in_touch = false;            // this node reaches a majority; required for "settled"
  std::vector<NodeNumber> suspects{};  // up in the map, but not answering; sorted
  size_t failures_tolerated = 0;
  DomainLosses losses{};
  std::optional<topology::SplitStatus> split{};  // of a dry run that includes the split
};

struct PlanState {
  size_t down = 0;                   // replicas on nodes that are down
  std::optional<uint64_t> behind{};  // partitions with out-of-sync replicas, if known
  bool is_settled = false;           // no replica is moving or missing
};

[[nodiscard]] PlanState plan_state(const topology::ClusterMap& map, const PlanStatus& shown);

// Writes the fields of CLUSTER PLAN: running and pending moves, time left, and missing replicas.
// REQUIRES: the map is founded.
void write_plan(Fields& fields, const topology::ClusterMap& map, const PlanStatus& shown);
void write_plan(resp::ReplyWriter& reply, const topology::ClusterMap& map, const PlanStatus& shown);

// Writes the reply of RING KEY: the key's slot, partition and nodes. REQUIRES: the map is founded.
void write_ring_key(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                    std::string_view key);

}  // namespace quoris::server
