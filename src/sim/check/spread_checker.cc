#include "sim/check/spread_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/operator_settings.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

// How many of the nodes each of their racks has, in ascending order.
std::vector<size_t> nodes_per_rack(World& world, const topology::ClusterMap& map,
                                   const std::vector<NodeNumber>& nodes) {
  std::map<std::string, size_t> racks;
  for (const NodeNumber node : nodes) {
    if (const topology::Member* member = map.find(node)) ++racks[domain_of(world, map, *member)];
  }
  std::vector<size_t> counts;
  counts.reserve(racks.size());
  for (const auto& rack : racks) counts.push_back(rack.second);
  std::ranges::sort(counts);
  return counts;
}

std::string crowded_partition(World& world, const topology::ClusterMap& map, size_t racks) {
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const std::vector<NodeNumber>& replicas = map.partitions[i].replicas;
    const size_t most = nodes_per_rack(world, map, replicas).back();
    if (most <= (replicas.size() + racks - 1) / racks) continue;
    return fmt::format("partition {} has {} of its {} replicas in one of {} racks", i, most,
                       replicas.size(), racks);
  }
  return {};
}

}  // namespace

std::string SpreadChecker::violation() {
  Machine* const leader = leader_of(world());
  if (leader == nullptr) return {};
  const topology::ClusterMap& map = leader->control()->map();
  std::vector<NodeNumber> members;
  bool are_weights_equal = true;
  for (const topology::Member& member : map.members) {
    if (is_vacated(map, member)) continue;
    if (member.state != topology::MemberState::up) return {};  // ClusterChecker reports this
    members.push_back(member.number);
    are_weights_equal &= weight_of(map, member) == weight_of(map, map.members.front());
  }
  const std::vector<size_t> sizes = nodes_per_rack(world(), map, members);
  if (sizes.size() < 3) return {};
  const std::vector<NodeNumber>& voters = leader->control()->raft()->configuration().voters;
  const std::vector<size_t> votes = nodes_per_rack(world(), map, voters);
  if (map.replication_wanted < 5 && !votes.empty() && 2 * votes.back() >= voters.size()) {
    return fmt::format("one of {} racks has {} of the {} voters", sizes.size(), votes.back(),
                       voters.size());
  }
  // No move gives degraded nodes a majority, not even for a better spread.
  const auto degraded =
      std::ranges::count_if(members, [&map](NodeNumber node) { return is_degraded(map, node); });
  const bool is_symmetric = are_weights_equal && degraded <= map.replication_in_force / 2 &&
                            sizes.back() <= sizes.front() + 1;
  if (!topology::spreads_replicas(map)) return {};
  std::string crowded = crowded_partition(world(), map, sizes.size());
  if (crowded.empty() || excuse_if(!is_symmetric, Excuse::spread_uneven)) return {};
  return crowded;
}

void SpreadChecker::on_rest() {
  const std::string wrong = violation();
  if (!wrong.empty()) complain(fmt::format("{} us, after settling: {}", world().now_us(), wrong));
}

}  // namespace quoris::sim
