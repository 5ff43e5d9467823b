#include "cluster/control/identity/rejoin_judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/rejoin.h"

namespace quoris::control {

namespace {

std::string_view membership_obstacle(const topology::ClusterMap& map, const RejoinWitness& witness,
                                     const RejoinQuery& query) {
  const topology::Member* const member = map.find_name(query.name);
  if (member == nullptr) {
    return topology::was_forgotten(map, query.number, query.boot) ? ""
                                                                  : "an operator has removed it";
  }
  if (member->number != query.number) return "another node has taken its name";
  if (member->departs && !topology::is_vacated(map, *member)) return "an operator is removing it";
  const uint64_t delay_us = healing_delay_us(map, topology::kForgetAfterSetting);
  const bool is_long_gone = delay_us > 0 && witness.down_us >= delay_us &&
                            !QUORIS_PLANTED("identity: a moved node never rejoins");
  // A copy elsewhere would take the member's place at that member's next restart.
  if (member->identity != query.expected_identity && !is_long_gone &&
      !QUORIS_PLANTED("identity: a node rejoins from another address")) {
    return "no member has reached it at its previous address";
  }
  return member->state == topology::MemberState::down ? "" : "it is not marked DOWN yet";
}

bool has_live_majorities(const topology::ClusterMap& map) {
  const auto is_live = [&map](NodeNumber node) { return is_serving(*map.find(node)); };
  return std::ranges::all_of(map.partitions, [&](const topology::Partition& partition) {
    const auto live = static_cast<size_t>(std::ranges::count_if(partition.replicas, is_live));
    return is_live(partition.primary.node) && live > partition.replicas.size() / 2;
  });
}

std::string_view data_obstacle(const topology::ClusterMap& map, const RejoinWitness& witness) {
  if (!map.shares_data() || map.is_merging()) return "its keys are not replicated yet";
  const auto is_given_up = [&map](const topology::Member& member) {
    return topology::is_given_up(map, member);
  };
  if (std::ranges::any_of(map.members, is_given_up)) {
    return "another member was given up, so these files may be the best copy";
  }
  const bool is_in_sync = has_live_majorities(map) && witness.behind.map_version == map.version &&
                          witness.behind.has_majorities;
  return is_in_sync || QUORIS_PLANTED("identity: a node rejoins without a majority in sync")
             ? ""
             : "the other nodes do not have a majority of every partition in sync";
}

}  // namespace

RejoinVerdict judge_rejoin(const topology::ClusterMap& map, const RejoinWitness& witness,
                           const RejoinQuery& query) {
  RejoinVerdict verdict{.answer = {.round = query.round, .map_version = map.version}};
  std::string& obstacle = verdict.answer.obstacle;
  if (!witness.has_lease || map.find(witness.leader) == nullptr) {
    obstacle = witness.is_loading ? "the other nodes are loading their data" : kNoMajorityObstacle;
    return verdict;
  }
  std::set<NodeNumber> witnesses{witness.leader};
  for (const topology::Partition& partition : map.partitions) {
    witnesses.insert(partition.primary.node);
  }
  for (const NodeNumber node : witnesses) {
    const topology::Addresses& addresses = map.find(node)->addresses;
    verdict.answer.witnesses.push_back(
        {.number = node, .host = addresses.host, .port = addresses.cluster_port});
  }
  obstacle = membership_obstacle(map, witness, query);
  if (!obstacle.empty()) return verdict;
  obstacle = data_obstacle(map, witness);
  const topology::Member* const member = map.find_name(query.name);
  const bool is_blocked = !has_live_majorities(map) || !witness.behind.has_majorities;
  if (member != nullptr && witness.number == witness.leader && is_blocked) {
    verdict.change = topology::mark_rejoin_blocked(map, *member);
  }
  if (!obstacle.empty() || member == nullptr || topology::is_rejoining(map, *member) ||
      QUORIS_PLANTED("identity: a rejoin gives up its predecessor")) {
    return verdict;
  }
  obstacle = "the leader has not recorded the rejoin yet";
  if (witness.number == witness.leader) verdict.change = topology::mark_rejoining(*member);
  return verdict;
}

}  // namespace quoris::control
