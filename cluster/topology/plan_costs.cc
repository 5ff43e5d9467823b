#include "cluster/topology/plan_costs.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/join_strings.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/merge.h"

namespace quoris::topology {

namespace {

size_t member_index(const ClusterMap& map, NodeNumber node) {
  return static_cast<size_t>(map.find(node) - map.members.data());
}

// Returns true if the member has keys from before the cluster replicated its data.
bool has_unreplicated_keys(const ClusterMap& map, NodeNumber node) {
  return !map.shares_data() || (map.is_merging() && !has_handed_over(map, node));
}

struct PartitionsAtRisk {
  size_t emptied = 0;  // no replica is left
  size_t unsure = 0;   // the remaining replicas may lack acknowledged writes
};

PartitionsAtRisk partitions_at_risk(const ClusterMap& map, const std::vector<NodeNumber>& damaged,
                                    NodeNumber node) {
  std::vector<NodeNumber> gone;     // the removed nodes, including `node`
  std::vector<NodeNumber> awaited;  // the nodes in `gone` whose loss has not been accepted
  for (const Member& member : map.members) {
    if (member.number != node && !is_removed(map, member)) continue;
    gone.push_back(member.number);
    if (!is_given_up(map, member)) awaited.push_back(member.number);
  }
  PartitionsAtRisk risk;
  for (const Partition& partition : map.partitions) {
    const auto count_among = [&partition](const std::vector<NodeNumber>& nodes) {
      return static_cast<size_t>(std::ranges::count_if(
          partition.replicas, [&nodes](NodeNumber one) { return contains(nodes, one); }));
    };
    if (count_among(awaited) == 0) continue;
    const size_t missing = count_among(gone);
    const size_t primary = member_index(map, partition.primary.node);
    const bool is_damaged = map.members[primary].state != MemberState::down &&
                            contains(damaged, partition.primary.node);
    if (missing == partition.replicas.size()) {
      ++risk.emptied;
    } else if (missing > partition.replicas.size() / 2 || is_damaged) {
      ++risk.unsure;
    }
  }
  return risk;
}

}  // namespace

std::optional<std::string> data_at_risk(const ClusterMap& map,
                                        const std::vector<NodeNumber>& damaged, NodeNumber node) {
  const Member* member = map.find(node);
  if (member == nullptr || is_given_up(map, *member)) return std::nullopt;
  if (has_unreplicated_keys(map, node))
    return "the keys that it has not yet merged into the cluster are lost";
  const PartitionsAtRisk risk = partitions_at_risk(map, damaged, node);
  std::vector<std::string> parts;
  if (risk.emptied > 0) {
    parts.push_back(fmt::format("{} of {} partitions lose all their keys", risk.emptied,
                                map.partitions.size()));
  }
  if (risk.unsure > 0) {
    parts.push_back(fmt::format("{} of {} partitions may lose acknowledged writes", risk.unsure,
                                map.partitions.size()));
  }
  if (parts.empty()) return std::nullopt;
  return join_strings(parts, ", and ");
}

std::vector<ReplicaCounts> count_replicas(const ClusterMap& map, const Plan& plan) {
  std::vector<ReplicaCounts> counts(map.members.size());
  const auto of = [&](NodeNumber node) -> ReplicaCounts& {
    return counts[member_index(map, node)];
  };
  for (const Partition& partition : map.partitions) {
    for (const NodeNumber node : partition.replicas) ++of(node).now;
    for (const NodeNumber node : partition.settled()) ++of(node).planned;
  }
  for (const PlaceStep& move : plan.moves) {
    for (const NodeNumber node : map.find(move.partition)->settled()) --of(node).planned;
    for (const NodeNumber node : move.replicas) ++of(node).planned;
  }
  return counts;
}

uint64_t bytes_per_replica(const std::vector<ReplicaCounts>& counts,
                           const std::vector<std::optional<uint64_t>>& memory) {
  uint64_t bytes = 0;
  uint64_t replicas = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    if (!memory[i] || counts[i].now == 0) continue;
    bytes += *memory[i];
    replicas += counts[i].now;
  }
  return replicas == 0 ? 0 : bytes / replicas;
}

}  // namespace quoris::topology
