#include "cluster/topology/closed_members.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>

#include "base/planted.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"

namespace quoris::topology {

namespace {

// Not among kMemberSettingPrefixes, because a stored Raft log must replay to the same map.
constexpr std::string_view kClosedPrefix = "closed-node-";
constexpr std::string_view kUnfitPrefix = "unfit-node-";
constexpr std::string_view kDeferralName = "balancing-deferred";

std::string placement_mark_name(std::string_view prefix, NodeNumber node) {
  return std::string(prefix) + std::to_string(raw(node));
}

std::string_view placement_mark(const ClusterMap& map, std::string_view prefix, NodeNumber node) {
  const std::string* const value = map.find_setting(placement_mark_name(prefix, node));
  if (value == nullptr) return {};
  return *value;
}

SetSetting set_placement_mark(std::string_view prefix, NodeNumber node, std::string_view value) {
  SetSetting change{.name = placement_mark_name(prefix, node), .value = std::nullopt};
  if (!value.empty()) change.value = std::string(value);
  return change;
}

}  // namespace

std::string_view closed_for(const ClusterMap& map, NodeNumber node) {
  return placement_mark(map, kClosedPrefix, node);
}

bool is_closed(const ClusterMap& map, NodeNumber node) { return !closed_for(map, node).empty(); }

SetSetting mark_closed(NodeNumber node, std::string_view resource) {
  return set_placement_mark(kClosedPrefix, node, resource);
}

bool must_move(const ClusterMap& map, const Partition& partition) {
  const auto removed = std::ranges::count_if(
      partition.replicas, [&map](NodeNumber node) { return is_removed(map, *map.find(node)); });
  return 2 * static_cast<size_t>(removed) >= partition.replicas.size() &&
         !QUORIS_PLANTED("healing: a partition without a majority waits for room");
}

bool is_marked_unfit(const ClusterMap& map, NodeNumber node) {
  return !placement_mark(map, kUnfitPrefix, node).empty();
}

SetSetting mark_unfit(NodeNumber node, bool is_unfit) {
  return set_placement_mark(kUnfitPrefix, node, is_unfit ? "yes" : "");
}

bool is_excluded(const ClusterMap& map, NodeNumber node) {
  if (!is_marked_unfit(map, node)) return false;
  const auto others = std::ranges::count_if(map.members, [&map](const Member& member) {
    return !member.departs && member.state != MemberState::joining &&
           !is_marked_unfit(map, member.number);
  });
  return others >= map.replication_wanted ||
         QUORIS_PLANTED("healing: an unfit member is excluded although it is needed");
}

bool is_balancing_deferred(const ClusterMap& map) {
  return has_deferral_mark(map) && has_displaced_replicas(map);
}

bool has_deferral_mark(const ClusterMap& map) { return map.find_setting(kDeferralName) != nullptr; }

SetSetting mark_deferral(bool defers) {
  SetSetting change{.name = std::string(kDeferralName), .value = std::nullopt};
  if (defers) change.value = "yes";
  return change;
}

std::vector<MapChange> forget_closed_members(const ClusterMap& map) {
  std::vector<MapChange> changes = forget_member_settings(map, kClosedPrefix);
  std::ranges::move(forget_member_settings(map, kUnfitPrefix), std::back_inserter(changes));
  return changes;
}

}  // namespace quoris::topology
