#include "view/failures.h"

#include <algorithm>

#include "cluster/topology/departures.h"

namespace quoris::server {

namespace {

struct Effect {
  std::string_view once_gone;  // shown for a live member whose failure would break the majority
  std::string_view gone;       // shown for a failed member while there is no majority
};

constexpr Effect kOfKeys = {.once_gone = "some keys stop",
                            .gone = "some keys unavailable until it is back"};
constexpr Effect kOfAll = {.once_gone = "the cluster stops",
                           .gone = "cluster unavailable until it is back"};

bool is_majority(size_t some, size_t all) { return 2 * some > all; }

// Returns how many of `all` nodes can fail while a majority remains.
size_t most_gone(size_t all) { return all == 0 ? 0 : (all - 1) / 2; }

size_t beyond_majority(size_t some, size_t all) { return some - std::min(some, all / 2 + 1); }

// Returns true if `some` is a majority of `all` with no node to spare.
bool is_bare_majority(size_t some, size_t all) {
  return is_majority(some, all) && !is_majority(some - 1, all);
}

template <class Counts>
bool is_majority_on(const topology::ClusterMap& map, const topology::Partition& partition,
                    const Counts& counts) {
  const auto counted = std::ranges::count_if(
      partition.replicas, [&](NodeNumber node) { return counts(*map.find(node)); });
  return is_majority(static_cast<size_t>(counted), partition.replicas.size());
}

}  // namespace

bool is_voter(const member::MemberDetails& details) { return details.raft == "voter"; }

bool is_in_service(const member::MemberStatus& status) {
  return status.state == member::DisplayState::alive ||
         status.state == member::DisplayState::leaving;
}

size_t failures_tolerated(const member::ClusterView& view,
                          const std::vector<member::MemberDetails>& details) {
  const topology::ClusterMap& map = view.map();
  size_t voters = 0;
  size_t voters_up = 0;
  size_t tolerated = topology::kReplicationFactorMax;
  std::vector<NodeNumber> up;
  for (size_t i = 0; i < map.members.size(); ++i) {
    voters += is_voter(details[i]) ? 1 : 0;
    if (!is_in_service(view.statuses[i])) continue;
    up.push_back(map.members[i].number);
    voters_up += is_voter(details[i]) ? 1 : 0;
    // Only primaries know which of the replicas that are up are also in sync.
    if (const auto spare = details[i].spare_replicas)
      tolerated = std::min<size_t>(tolerated, *spare);
  }
  for (const topology::Partition& partition : map.partitions) {
    const auto replicas_up = std::ranges::count_if(
        partition.replicas, [&up](NodeNumber node) { return topology::contains(up, node); });
    tolerated = std::min(
        tolerated, beyond_majority(static_cast<size_t>(replicas_up), partition.replicas.size()));
  }
  return std::min(tolerated, beyond_majority(voters_up, voters));
}

// Voters are never the limit: they tolerate as many failures as the replicas
// (control/leader/voters.h).
size_t failures_tolerated_then(const topology::ClusterMap& map) {
  const auto staying = static_cast<size_t>(std::ranges::count_if(
      map.members, [](const topology::Member& member) { return !member.departs; }));
  return most_gone(std::min<size_t>(map.replication_wanted, staying));
}

size_t partitions_lost(const topology::ClusterMap& map) {
  const auto is_gone = [&map](const topology::Member& member) { return is_removed(map, member); };
  return static_cast<size_t>(
      std::ranges::count_if(map.partitions, [&](const topology::Partition& partition) {
        return is_majority_on(map, partition, is_gone);
      }));
}

bool has_majority(const topology::ClusterMap& map, const topology::Partition& partition) {
  return is_majority_on(map, partition, [](const topology::Member& member) {
    return member.state != topology::MemberState::down;
  });
}

std::vector<std::string_view> effects_of_failures(
    const member::ClusterView& view, const std::vector<member::MemberDetails>& details) {
  const topology::ClusterMap& map = view.map();
  const std::vector<topology::Member>& members = map.members;
  std::vector<std::string_view> effects(members.size(), kNothingStops);
  if (members.size() < 2) return effects;
  std::vector<size_t> up;
  std::vector<size_t> gone;
  const auto add = [&](size_t member) {
    const member::DisplayState state = view.statuses[member].state;
    const bool is_gone =
        state == member::DisplayState::down || state == member::DisplayState::suspect;
    (is_gone ? gone : up).push_back(member);
  };
  // Records the effect for the group of members added since the last call.
  const auto note = [&](const Effect& effect) {
    const size_t all = up.size() + gone.size();
    if (is_bare_majority(up.size(), all)) {
      for (const size_t member : up) effects[member] = effect.once_gone;
    } else if (!is_majority(up.size(), all)) {
      for (const size_t member : gone) effects[member] = effect.gone;
    }
    up.clear();
    gone.clear();
  };
  for (const topology::Partition& partition : map.partitions) {
    for (const NodeNumber node : partition.replicas) {
      add(static_cast<size_t>(map.find(node) - members.data()));
    }
    note(kOfKeys);
  }
  for (size_t i = 0; i < members.size(); ++i) {
    if (is_voter(details[i])) add(i);
  }
  note(kOfAll);
  return effects;
}

}  // namespace quoris::server
