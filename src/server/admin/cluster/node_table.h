// What NODES and RING show.
//
// NODES and RING without arguments are for eyes: a table with aligned columns, one simple string
// per line. redis-cli shows those as they are in RESP2 and RESP3, each behind its number; it would
// quote a bulk string and print its line ends as \n, at least in RESP2, and a map per node takes
// four lines or eight. Whatever reads the answer by program asks for NODES FULL and RING KEY: maps
// (RESP2: names and values in turn), whose fields may grow in number.
// Pure, over ClusterView and plain figures.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/move_progress.h"
#include "resp/reply_writer.h"
#include "server/admin/cluster/cluster_view.h"
#include "server/stats/text_table.h"

namespace quoris::server {

// NODE ID, ADDRESS, ROLE, STATE of every member, by number. While copies move or are held back,
// also how many have come to each, or gone from one that leaves. `moves`: of the view's map.
// `effects`: effects_of_failures(), shown if there are any.
[[nodiscard]] std::vector<std::string> node_table(
    const ClusterView& view, const topology::MoveFigures& moves = {},
    const std::vector<std::string_view>& effects = {});

// LEADER or FOLLOWER. A node that runs alone leads itself.
[[nodiscard]] std::string_view role_of(const ClusterView& view, const topology::Member& member);

// `details`: of the view's members, in their order. partitions-replica counts all copies, also
// those that it is primary of.
void write_nodes_full(resp::ReplyWriter& reply, const ClusterView& view,
                      const std::vector<member::MemberDetails>& details,
                      const topology::MoveFigures& moves = {});

// By member: partitions that it is primary of, copies that it holds (primary or not), copies that
// are on their way to it, its share of all copies, keys. `keys`: of the view's members, in their
// order, as each has counted them; nothing: it was not heard.
[[nodiscard]] std::vector<std::string> ring_table(const ClusterView& view,
                                                  const std::vector<std::optional<uint64_t>>& keys);

struct PlanStatus {
  topology::Plan plan{};                         // all of it
  topology::MoveFigures moves{};                 // by that
  std::vector<member::MemberDetails> details{};  // of the map's members, in their order
  bool is_in_touch = false;            // this node hears a majority; nothing counts as settled else
  std::vector<NodeNumber> suspects{};  // up by the map, but silent; sorted
  size_t failures_tolerated = 0;
};

struct PlanState {
  size_t down = 0;                   // copies on nodes that are
  std::optional<uint64_t> behind{};  // partitions with copies not in line; nothing: not known
  bool is_settled = false;           // nothing moves or is missing
};

[[nodiscard]] PlanState plan_state(const topology::ClusterMap& map, const PlanStatus& shown);

// What moves, what has yet to, how long it takes, and whether everything has its copies.
// REQUIRES: the map is founded.
void write_plan(resp::ReplyWriter& reply, const topology::ClusterMap& map, const PlanStatus& shown);

// Where a key lives. REQUIRES: the map is founded.
void write_ring_key(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                    std::string_view key);

}  // namespace quoris::server
