#include "monitoring/cluster_events.h"

#include <algorithm>
#include <utility>

#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/split.h"

namespace quoris::server {
namespace {

// FNV-1a. It stands in for a copy of the set, which would cost an allocation per partition.
uint32_t hash_of_replicas(const std::vector<NodeNumber>& replicas) {
  uint32_t hash = 2'166'136'261U;
  for (const NodeNumber node : replicas) hash = (hash ^ raw(node)) * 16'777'619U;
  return hash;
}

std::optional<EventKind> event_of_state(member::DisplayState state) {
  switch (state) {
    case member::DisplayState::alive:
      return EventKind::node_up;
    case member::DisplayState::suspect:
      return EventKind::node_suspect;
    case member::DisplayState::down:
      return EventKind::node_down;
    case member::DisplayState::stale:
      return EventKind::node_stale;
    case member::DisplayState::leaving:
      return EventKind::node_leaving;
    case member::DisplayState::joining:
      break;
  }
  return std::nullopt;
}

std::optional<EventKind> event_of_role(const topology::ClusterMap& map,
                                       const topology::Member& member) {
  if (map.partitions.size() != 1) return std::nullopt;
  const topology::Partition& partition = map.partitions.front();
  if (partition.primary.node == member.number) return EventKind::primary_changed;
  if (member.departs || member.state == topology::MemberState::down) return std::nullopt;
  return topology::contains(partition.replicas, member.number) ? EventKind::replica_added
                                                               : EventKind::replica_removed;
}

std::optional<EventKind> event_of_healing(const topology::ClusterMap& map,
                                          const topology::Member& member) {
  if (!topology::is_vacated(map, member)) return std::nullopt;
  return topology::holds_replicas(map, member.number) ? EventKind::node_vacated
                                                      : EventKind::node_replaced;
}

}  // namespace

void ClusterEvents::observe(const member::ClusterView& view, int64_t now_ms, EventLog& log) {
  const topology::ClusterMap& map = view.map();
  SeenMembers members;
  for (size_t i = 0; i < map.members.size(); ++i) {
    const topology::Member& member = map.members[i];
    members[member.number] = {.name = member.name,
                              .state = view.statuses[i].state,
                              .boot = member.boot,
                              .changed = member.changed,
                              .role = event_of_role(map, member),
                              .healing = event_of_healing(map, member)};
  }
  const topology::Member* const leader = map.find(view.leader);
  const bool is_new_map = !has_baseline() || map.version != map_version_;
  const bool is_paused = topology::are_moves_paused(map);
  if (has_baseline()) {
    if (leader != nullptr && leader->number != leader_) {
      log.add({.time_ms = now_ms, .kind = EventKind::leader_elected, .node = leader->name});
    }
    compare_members(members, now_ms, log);
    if (is_new_map) compare_primaries(map, members, now_ms, log);
    compare_roles(members, now_ms, log);
  } else {
    is_paused_ = is_paused;
  }
  if (is_new_map) follow_split(map, now_ms, log);
  follow_rebalancing(is_paused, is_new_map ? remember_partitions(map) : 0, now_ms, log);
  if (leader != nullptr) leader_ = leader->number;
  members_ = std::move(members);
  map_version_ = map.version;
}

void ClusterEvents::observe_following(FollowingView view, int64_t now_ms, EventLog& log) {
  const auto add = [&](EventKind kind, const std::string& subject, uint64_t count = 0) {
    log.add({.time_ms = now_ms, .kind = kind, .node = subject, .count = count});
  };
  const auto add_growth = [&](EventKind kind, uint64_t from, uint64_t to) {
    if (to > from) add(kind, view.self, to - from);
  };
  if (view.source != following_.source) {
    if (view.source.empty()) {
      add(EventKind::standby_ended, following_.source);
    } else {
      add(EventKind::standby_started, view.source);
    }
  }
  for (const std::string& label : following_.followers) {
    if (!view.followers.contains(label)) add(EventKind::follower_disconnected, label);
  }
  for (const std::string& label : view.followers) {
    if (!following_.followers.contains(label)) add(EventKind::follower_connected, label);
  }
  add_growth(EventKind::full_sync_served, following_.full_syncs_served, view.full_syncs_served);
  if (!view.full_syncs_received) view.full_syncs_received = following_.full_syncs_received;
  add_growth(EventKind::full_sync_received, following_.full_syncs_received.value_or(0),
             view.full_syncs_received.value_or(0));
  following_ = std::move(view);
}

void ClusterEvents::compare_members(const SeenMembers& members, int64_t now_ms,
                                    EventLog& log) const {
  const auto add = [&](EventKind kind, const SeenMember& member) {
    log.add({.time_ms = now_ms, .kind = kind, .node = member.name});
  };
  for (const auto& [number, member] : members) {
    const auto before = members_.find(number);
    if (before == members_.end()) {
      add(EventKind::node_joined, member);
      continue;
    }
    if (member.boot != before->second.boot) add(EventKind::node_restarted, member);
    const std::optional<EventKind> kind = event_of_state(member.state);
    if (kind && member.state != before->second.state) add(*kind, member);
  }
  for (const auto& [number, member] : members_) {
    if (!members.contains(number)) add(EventKind::node_left, member);
  }
}

// A change of primary is a failover unless the old primary has stayed in service. A node that was
// cut off skips versions of the map, so a member may have been down between two views of it.
void ClusterEvents::compare_primaries(const topology::ClusterMap& map, const SeenMembers& members,
                                      int64_t now_ms, EventLog& log) const {
  const auto has_stayed = [](const SeenMember& before, const SeenMember& now) {
    return now.state == member::DisplayState::leaving ||
           (now.state == member::DisplayState::alive && now.changed == before.changed);
  };
  std::map<std::pair<NodeNumber, EventKind>, uint64_t> counts;
  for (size_t i = 0; i < std::min(partitions_.size(), map.partitions.size()); ++i) {
    const topology::Primary& old = partitions_[i].primary;
    if (old.node == map.partitions[i].primary.node || !members_.contains(old.node)) continue;
    // A node that has left by now is judged by its last state.
    const SeenMember& member = (members.contains(old.node) ? members : members_).at(old.node);
    const bool is_planned = member.boot == old.boot && has_stayed(members_.at(old.node), member);
    ++counts[{old.node, is_planned ? EventKind::handover : EventKind::failover}];
  }
  for (const auto& [what, count] : counts) {
    log.add({.time_ms = now_ms,
             .kind = what.second,
             .node = members_.at(what.first).name,
             .count = count});
  }
}

void ClusterEvents::compare_roles(const SeenMembers& members, int64_t now_ms, EventLog& log) const {
  for (const auto& [number, member] : members) {
    const auto before = members_.find(number);
    if (before == members_.end()) continue;
    for (const auto field : {&SeenMember::role, &SeenMember::healing}) {
      const std::optional<EventKind> kind = member.*field;
      if (kind && kind != before->second.*field) {
        log.add({.time_ms = now_ms, .kind = *kind, .node = member.name});
      }
    }
  }
}

uint64_t ClusterEvents::remember_partitions(const topology::ClusterMap& map) {
  const bool is_comparable = partitions_.size() == map.partitions.size();
  partitions_.resize(map.partitions.size());
  uint64_t moved = 0;
  for (size_t i = 0; i < partitions_.size(); ++i) {
    const uint32_t hash = hash_of_replicas(map.partitions[i].replicas);
    if (is_comparable && hash != partitions_[i].replicas_hash) ++moved;
    partitions_[i] = {.primary = map.partitions[i].primary, .replicas_hash = hash};
  }
  is_moving_ = std::ranges::any_of(map.partitions, &topology::Partition::is_moving);
  return moved;
}

void ClusterEvents::follow_split(const topology::ClusterMap& map, int64_t now_ms, EventLog& log) {
  const bool was_splitting = std::exchange(is_splitting_, topology::is_splitting(map));
  const uint32_t failures = std::exchange(split_failures_, topology::split_state(map).failures);
  if (!has_baseline()) return;
  if (split_failures_ > failures) log.add({.time_ms = now_ms, .kind = EventKind::split_abandoned});
  if (is_splitting_ && !was_splitting)
    log.add({.time_ms = now_ms, .kind = EventKind::split_started});
  if (map.partitions.size() > partitions_.size()) {
    log.add({.time_ms = now_ms, .kind = EventKind::split_ended, .count = map.partitions.size()});
  }
}

void ClusterEvents::follow_rebalancing(bool is_paused, uint64_t moved, int64_t now_ms,
                                       EventLog& log) {
  if (std::exchange(is_paused_, is_paused) != is_paused) {
    log.add({.time_ms = now_ms,
             .kind = is_paused ? EventKind::rebalancing_paused : EventKind::rebalancing_resumed});
  }
  if (is_moving_ || moved > 0) {
    if (!last_move_ms_) log.add({.time_ms = now_ms, .kind = EventKind::rebalancing_started});
    last_move_ms_ = now_ms;
    moves_ += moved;
  }
  if (!last_move_ms_) return;
  if (is_paused || now_ms < *last_move_ms_) {  // a pause is no end; the time may be set back
    last_move_ms_ = now_ms;
  } else if (now_ms - *last_move_ms_ >= kRebalancingGapMs) {
    log.add({.time_ms = *last_move_ms_,
             .kind = EventKind::rebalancing_ended,
             .count = std::exchange(moves_, 0)});
    last_move_ms_.reset();
  }
}

}  // namespace quoris::server
