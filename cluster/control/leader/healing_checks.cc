#include "cluster/control/leader/healing_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/join_strings.h"
#include "base/planted.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/control/leader/room_estimate.h"
#include "cluster/control/leader/voters.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/plan_costs.h"

namespace quoris::control {

namespace {

using membership::Notes;
using topology::ClusterMap;

// A slow member counts, because it may merely be far away.
bool is_dependable(const HealingFacts& facts, const topology::Member& member) {
  constexpr uint32_t kUnfit =
      Notes::kDraining | Notes::kLeaving | Notes::kDeclinesPartitions | Notes::kDiskFailing;
  const MemberView seen = facts.view.look(member.number);
  return can_take_data(member) && (seen.flags & kUnfit) == 0 &&
         (seen.flags & Notes::kHasLoaded) != 0 &&
         degradation_of(facts.map, member.number) != topology::Degradation::unreachable &&
         (member.number == facts.self || seen.is_here(member));
}

std::vector<NodeNumber> damaged_primaries(const HealingFacts& facts) {
  std::vector<NodeNumber> damaged;
  for (const topology::Member& member : facts.map.members) {
    if (member.state == topology::MemberState::down) continue;
    if ((facts.view.look(member.number).flags & Notes::kDamaged) == 0) continue;
    damaged.push_back(member.number);
  }
  return damaged;
}

// The moves under way are cancelled, so that a plan for this map covers all partitions.
ClusterMap after_vacating(ClusterMap map, const std::vector<NodeNumber>& dead) {
  const auto suppose = [&map](const topology::MapChange& change) {
    static_cast<void>(topology::apply(map, LogIndex{raw(map.version) + 1}, change));
  };
  for (const NodeNumber node : dead) std::ranges::for_each(vacate(map, *map.find(node)), suppose);
  suppose(cancel_all_moves(map));
  return map;
}

std::optional<std::string> rack_gaining_majority(const ClusterMap& map,
                                                 const topology::Plan& plan) {
  const topology::FailureDomains racks = failure_domains(map, topology::DomainKind::rack);
  const auto majority_of = [&](const std::vector<NodeNumber>& nodes) -> std::optional<uint32_t> {
    std::vector<size_t> counts(racks.names.size());
    for (const NodeNumber node : nodes) {
      const uint32_t rack =
          racks.of_member[static_cast<size_t>(map.find(node) - map.members.data())];
      if (++counts[rack] > nodes.size() / 2) return rack;
    }
    return std::nullopt;
  };
  for (const topology::PlaceStep& move : plan.moves) {
    const std::optional<uint32_t> rack = majority_of(move.replicas);
    if (rack && !majority_of(map.find(move.partition)->replicas)) return racks.names[*rack];
  }
  return std::nullopt;
}

VacateCheck first_obstacle(const HealingFacts& facts, const std::vector<NodeNumber>& dead) {
  const ClusterMap& map = facts.map;
  if (are_moves_paused(map)) return {.obstacle = "rebalancing is paused"};
  const ClusterMap after = after_vacating(map, dead);
  const std::vector<NodeNumber> damaged = damaged_primaries(facts);
  for (const NodeNumber node : dead) {
    if (map.find(node)->state != topology::MemberState::down) continue;
    const std::optional<std::string> risk = data_at_risk(after, damaged, node);
    if (risk && !QUORIS_PLANTED("healing: a majority is vacated")) return {.obstacle = *risk};
  }
  const auto healthy = std::ranges::count_if(map.members, [&](const topology::Member& member) {
    return is_dependable(facts, member) && std::ranges::count(dead, member.number) == 0;
  });
  if (healthy < map.replication_wanted && !QUORIS_PLANTED("healing: too few members remain")) {
    return {.obstacle = fmt::format("only {} healthy members remain for {} replicas", healthy,
                                    map.replication_wanted)};
  }
  const auto [closed, plan, defers_balancing] = RoomEstimate(after, facts.view).fit_plan();
  const bool has_alternative =
      plan.blocked == 0 && std::ranges::none_of(after.partitions, [&](const auto& one) {
        return must_move(after, one);
      });
  if (!closed.empty() && !has_alternative) return {.obstacle = describe_shortages(map, closed)};
  const std::optional<std::string> rack = rack_gaining_majority(after, plan);
  if (!rack || QUORIS_PLANTED("healing: a rack gains a majority")) return {};
  return {.obstacle = fmt::format("rack '{}' gets a majority of the replicas", *rack),
          .is_only_spread = true};
}

}  // namespace

VacateCheck check_vacating(const HealingFacts& facts, const std::vector<NodeNumber>& dead) {
  VacateCheck check = first_obstacle(facts, dead);
  if (check.obstacle.empty()) return check;
  std::vector<std::string_view> names;
  names.reserve(dead.size());
  for (const NodeNumber node : dead) names.push_back(facts.map.find(node)->name);
  check.obstacle = fmt::format("replacing {}: {}", join_strings(names, ", "), check.obstacle);
  return check;
}

bool has_all_majorities(const HealingFacts& facts) {
  const auto has_majority_up = [&facts](const topology::Partition& partition) {
    const auto up = std::ranges::count_if(
        partition.replicas, [&facts](NodeNumber node) { return can_be_primary(facts.map, node); });
    return static_cast<size_t>(up) > partition.replicas.size() / 2;
  };
  return std::ranges::all_of(facts.map.partitions, has_majority_up) &&
         damaged_primaries(facts).empty();
}

bool is_cluster_whole(const HealingFacts& facts) {
  const ClusterMap& map = facts.map;
  const std::vector<topology::Holding> held = holdings(map);
  for (size_t i = 0; i < held.size(); ++i) {
    const topology::Member& member = map.members[i];
    if (held[i].replica == 0 && !facts.configuration.is_voter(member.number)) continue;
    // A node that died just before the newcomer joined still looks alive, but has an older map.
    const MemberView seen = facts.view.look(member.number);
    const bool has_answered = seen.map_version == map.version ||
                              QUORIS_PLANTED("healing: an old report counts as an answer");
    if (!has_answered || !is_dependable(facts, member)) return false;
    if (held[i].primary > 0 && Notes{.flags = seen.flags}.behind() != 0U) return false;
  }
  // A dead member without a vote or replicas can't be promoted, and is not waited for.
  const auto up = static_cast<size_t>(std::ranges::count_if(map.members, topology::can_take_data));
  return facts.configuration.voters.size() >= std::min(voters_wanted(map), voters_wanted(up));
}

}  // namespace quoris::control
