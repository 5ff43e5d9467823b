#include "view/change_costs.h"

#include <fmt/format.h>

#include <cstdint>

#include "cluster/topology/closed_members.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/plan_costs.h"
#include "view/domain_loss.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;

void warn_of_departures(const ClusterMap& map, const std::vector<member::MemberDetails>& details,
                        std::vector<std::string>& warnings) {
  for (const topology::Member& member : map.members) {
    const bool is_away = member.departs && member.state == topology::MemberState::down;
    if (!is_away || is_given_up(map, member)) continue;
    if (!is_removed(map, member)) {
      warnings.push_back(fmt::format(
          "node '{0}' went down while leaving: start it again, or use CLUSTER REMOVE {0}",
          member.name));
    } else if (const auto cost = removal_cost(map, details, member.number)) {
      warnings.push_back(
          fmt::format("without node '{0}' {1}: to accept this, use CLUSTER REMOVE {0} FORCE",
                      member.name, *cost));
    }
  }
}

void warn_of_memory(const ClusterMap& map, const std::vector<topology::ReplicaCounts>& counts,
                    const std::vector<member::MemberDetails>& details,
                    std::vector<std::string>& warnings) {
  std::vector<std::optional<uint64_t>> memory(counts.size());
  for (size_t i = 0; i < counts.size(); ++i) {
    if (details[i].load) memory[i] = details[i].load->memory;
  }
  const uint64_t replica_bytes = topology::bytes_per_replica(counts, memory);
  for (size_t i = 0; i < counts.size(); ++i) {
    const std::optional<member::NodeLoad>& load = details[i].load;
    if (!load || load->data_limit() == 0 || counts[i].planned <= counts[i].now) continue;
    const uint64_t needed = counts[i].planned * replica_bytes;
    if (needed <= load->data_limit()) continue;
    warnings.push_back(
        fmt::format("the data will not fit: node '{}' would need about {} bytes, and its {} "
                    "is {}; it would evict keys, or the moves would wait",
                    map.members[i].name, needed,
                    load->maxmemory != 0 ? "maxmemory" : "limit for data", load->data_limit()));
  }
}

}  // namespace

std::optional<std::string> removal_cost(const ClusterMap& map,
                                        const std::vector<member::MemberDetails>& details,
                                        NodeNumber node) {
  std::vector<NodeNumber> damaged;
  for (size_t i = 0; i < map.members.size(); ++i) {
    if (details[i].has_damaged_replicas) damaged.push_back(map.members[i].number);
  }
  return data_at_risk(map, damaged, node);
}

std::vector<std::string> plan_warnings(const ClusterMap& map, const topology::Plan& plan,
                                       const std::vector<member::MemberDetails>& details) {
  std::vector<std::string> warnings;
  warn_of_departures(map, details, warnings);
  warn_of_memory(map, count_replicas(map, plan), details, warnings);
  warn_of_domain_loss(map, plan, warnings);
  for (const topology::Member& node : map.members) {
    if (const std::string_view lack = closed_for(map, node.number); !lack.empty()) {
      warnings.push_back(fmt::format("node '{}' lacks the {} for more replicas", node.name, lack));
    }
    const std::string_view reason = topology::name_of(topology::degradation_of(map, node.number));
    if (reason.empty()) continue;
    warnings.push_back(fmt::format("node '{}' is degraded ({})", node.name, reason));
  }
  return warnings;
}

}  // namespace quoris::server
