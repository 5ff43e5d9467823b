#include "cluster/control/leader/voters.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/ring.h"

namespace quoris::control {

namespace {

using topology::Location;

struct VoterTarget {
  size_t count = 0;
  // The kind of domain in which the voters can be kept to a minority; null if there is none.
  uint32_t Location::*domain = nullptr;

  [[nodiscard]] size_t minority() const { return (count - 1) / 2; }
};

VoterTarget voter_target(const topology::ClusterMap& map, const std::vector<Location>& locations) {
  const auto staying = static_cast<size_t>(std::ranges::count_if(
      map.members, [&map](const auto& member) { return is_placed(map, member); }));
  size_t most = std::max<size_t>(1, voters_wanted(staying));
  // The voters have to tolerate as many node failures as the replicas do.
  const size_t fewest = std::max<size_t>(3, std::min(most, voters_wanted(map.replication_wanted)));
  // Further voters would be spares, whose loss could then stop the cluster.
  if (map.partitions.size() == 1 && !QUORIS_PLANTED("control: spares add to the voters")) {
    most = std::min(most, fewest);
  }
  for (const auto domain : {&Location::rack, &Location::host}) {
    std::vector<size_t> sizes(locations.size());
    for (size_t i = 0; i < locations.size(); ++i) {
      if (is_placed(map, map.members[i])) ++sizes[locations[i].*domain];
    }
    for (size_t count = most; count >= fewest; count -= 2) {
      const VoterTarget target{.count = count, .domain = domain};
      size_t seats = 0;
      for (const size_t size : sizes) seats += std::min(size, target.minority());
      if (seats >= count) return target;
      if (QUORIS_PLANTED("control: the number of voters ignores racks")) break;
    }
  }
  return {.count = most};
}

bool gives_up_vote(const topology::ClusterMap& map, const topology::Member& member) {
  return member.departs || is_excluded(map, member.number);
}

bool is_spare_member(const topology::ClusterMap& map, NodeNumber node) {
  if (map.partitions.size() != 1 || QUORIS_PLANTED("control: a spare keeps its vote")) return false;
  const topology::Partition& partition = map.partitions.front();
  return !topology::contains(partition.replicas, node) &&
         !topology::contains(partition.future, node);
}

class VoterChooser {
 public:
  VoterChooser(const topology::ClusterMap& map, const raft::Configuration& configuration,
               const std::vector<VoterFitness>& fitness, NodeNumber leader)
      : leader_(*map.find(leader)), leader_departs_(gives_up_vote(map, leader_)) {
    const std::vector<Location> locations = topology::member_locations(map);
    target_ = voter_target(map, locations);
    for (size_t i = 0; i < map.members.size(); ++i) {
      const Node node{.member = &map.members[i],
                      .location = locations[i],
                      .fitness = fitness[i],
                      .departs = gives_up_vote(map, map.members[i]),
                      .is_spare = is_spare_member(map, map.members[i].number)};
      if (configuration.is_voter(node.member->number)) {
        voters_.push_back(node);
      } else if (node.fitness.is_promotable && !node.departs) {
        learners_.push_back(node);
      }
    }
  }

  [[nodiscard]] std::optional<raft::Change> next_change() const {
    const size_t count = voters_.size();
    const auto lasting = static_cast<size_t>(
        std::ranges::count_if(voters_, [](const Node& voter) { return !voter.departs; }));
    const Node* outgoing = weakest_voter();
    if (outgoing == nullptr && count == target_.count && lasting == count) {
      outgoing = misplaced_voter();
    }
    const bool is_replaced = outgoing != nullptr && has_replacement(*outgoing);
    if (count < raft::kVotersMax && (lasting < target_.count || is_replaced)) {
      if (const Node* learner = best_learner(outgoing)) {
        return raft::Change{.kind = raft::ChangeKind::promote, .node = learner->member->number};
      }
    }
    // A leader that departs leaves demotions to its successor: it cannot demote itself, and
    // demoting another voter would leave one too few.
    if (count == 1 || leader_departs_) return std::nullopt;
    if (outgoing != nullptr && outgoing->departs) return demote(outgoing);
    if (count > target_.count) {
      const std::optional<raft::Change> change = demote(surplus_voter());
      return change ? change : demote(outgoing);
    }
    // An even number that includes an absent voter tolerates fewer failures than the rest alone.
    const bool is_odd_better = count > 2 && count % 2 == 0;
    return is_replaced || is_odd_better ? demote(outgoing) : std::nullopt;
  }

  [[nodiscard]] bool is_leader_misplaced() const {
    const auto leader = std::ranges::find(voters_, &leader_, &Node::member);
    return leader != voters_.end() && leader->is_spare && voters_.size() == target_.count &&
           has_replacement(*leader) && !best_learner(&*leader)->is_spare &&
           can_do_without(*leader) && !next_change();
  }

 private:
  struct Node {
    const topology::Member* member = nullptr;
    Location location;
    VoterFitness fitness;
    bool departs = false;
    bool is_spare = false;

    [[nodiscard]] bool is_down() const { return member->state == topology::MemberState::down; }
  };

  // How close `node` is to the voters other than `without`, which may be null.
  [[nodiscard]] int crowding(const Node& node, const Node* without) const {
    int cost = 0;
    for (const Node& voter : voters_) {
      if (&voter != without) cost += topology::colocation_cost(node.location, voter.location);
    }
    return cost;
  }

  // True if the voters other than `without` leave no seat for `node` in its rack or host.
  [[nodiscard]] bool is_domain_full(const Node& node, const Node* without) const {
    if (target_.domain == nullptr) return false;
    const auto taken = std::ranges::count_if(voters_, [&](const Node& voter) {
      return &voter != without && voter.location.*target_.domain == node.location.*target_.domain;
    });
    return static_cast<size_t>(taken) >= target_.minority();
  }

  [[nodiscard]] const Node* best_learner(const Node* outgoing) const {
    const auto best = std::ranges::min_element(learners_, {}, [&](const Node& learner) {
      return std::tuple(is_domain_full(learner, outgoing), learner.is_spare,
                        crowding(learner, outgoing));
    });
    return best == learners_.end() ? nullptr : &*best;
  }

  [[nodiscard]] bool has_replacement(const Node& voter) const {
    const Node* const learner = best_learner(&voter);
    return learner != nullptr && !is_domain_full(*learner, &voter);
  }

  // The voter with the highest rank, other than the leader, among those that pass the filter.
  template <class Filter, class Rank>
  [[nodiscard]] const Node* pick_voter(const Filter& filter, const Rank& rank) const {
    const Node* best = nullptr;
    for (const Node& voter : voters_) {
      if (voter.member == &leader_ || !filter(voter)) continue;
      if (best == nullptr || rank(*best) < rank(voter)) best = &voter;
    }
    return best;
  }

  // Prefers a departing voter that is down, because removing a live one could lose the majority.
  [[nodiscard]] const Node* weakest_voter() const {
    return pick_voter([](const Node& voter) { return voter.departs || voter.fitness.is_long_away; },
                      [this](const Node& voter) {
                        const bool departs = voter.departs;
                        return std::tuple(departs, departs && voter.is_down(),
                                          has_replacement(voter), crowding(voter, &voter));
                      });
  }

  // A voter whose replacement by a learner would save a spare's vote, or improve the spread.
  [[nodiscard]] const Node* misplaced_voter() const {
    if (QUORIS_PLANTED("control: voters stay in their racks")) return nullptr;
    const auto gain = [this](const Node& voter) {
      const Node& learner = *best_learner(&voter);
      const int spares = static_cast<int>(voter.is_spare) - static_cast<int>(learner.is_spare);
      // A spare takes the vote of a replica's node only to end the majority of a rack or host.
      return std::pair(is_domain_full(voter, &voter) ? std::max(spares, 0) : spares,
                       crowding(voter, &voter) - crowding(learner, &voter));
    };
    return pick_voter(
        [&](const Node& voter) {
          return has_replacement(voter) && gain(voter) > std::pair(0, 0) && can_do_without(voter);
        },
        gain);
  }

  [[nodiscard]] const Node* surplus_voter() const {
    return pick_voter([](const Node& /*voter*/) { return true; },
                      [this](const Node& voter) {
                        return std::tuple(is_domain_full(voter, &voter), voter.fitness.is_long_away,
                                          voter.is_down(), voter.is_spare, crowding(voter, &voter),
                                          voter.member->number);
                      });
  }

  [[nodiscard]] bool can_do_without(const Node& voter) const {
    const auto responsive = std::ranges::count_if(voters_, [&](const Node& other) {
      return &other != &voter && (other.member == &leader_ || other.fitness.is_responsive);
    });
    return static_cast<size_t>(responsive) > (voters_.size() - 1) / 2;
  }

  [[nodiscard]] std::optional<raft::Change> demote(const Node* voter) const {
    if (voter == nullptr || !can_do_without(*voter)) return std::nullopt;
    return raft::Change{.kind = raft::ChangeKind::demote, .node = voter->member->number};
  }

  const topology::Member& leader_;
  bool leader_departs_;
  VoterTarget target_;
  std::vector<Node> voters_;
  std::vector<Node> learners_;  // only those that can be promoted
};

}  // namespace

size_t voters_wanted(size_t members) {
  if (members <= 2) return members;
  const size_t most = std::min(members, raft::kVotersMax);
  return most - (most % 2 == 0 ? 1 : 0);
}

size_t voters_wanted(const topology::ClusterMap& map) {
  return voter_target(map, topology::member_locations(map)).count;
}

std::optional<raft::Change> next_voter_change(const topology::ClusterMap& map,
                                              const raft::Configuration& configuration,
                                              const std::vector<VoterFitness>& fitness,
                                              NodeNumber leader) {
  return VoterChooser(map, configuration, fitness, leader).next_change();
}

bool is_leader_misplaced(const topology::ClusterMap& map, const raft::Configuration& configuration,
                         const std::vector<VoterFitness>& fitness, NodeNumber leader) {
  // A degraded successor would transfer the role straight back.
  const auto is_degraded = [&map](NodeNumber voter) { return topology::is_degraded(map, voter); };
  return is_spare_member(map, leader) && std::ranges::none_of(configuration.voters, is_degraded) &&
         VoterChooser(map, configuration, fitness, leader).is_leader_misplaced();
}

}  // namespace quoris::control
