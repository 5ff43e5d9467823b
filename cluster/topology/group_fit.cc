#include "cluster/topology/group_fit.h"

#include <fmt/format.h>

#include "base/hash.h"
#include "base/planted.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/split.h"

namespace quoris::topology {

namespace {

// A node that holds replicas receives no more beyond this share of its limit.
constexpr uint64_t kGroupPercentMax = 90;

}  // namespace

GroupRoom room_for_group(const ClusterMap& map, const RoomReports& reports) {
  GroupRoom room;
  for (const Member& member : map.members) {
    const RoomReport* const report = reports(member.number);
    if (report == nullptr) room.is_complete = false;
    if (report == nullptr || report->memory_limit >= kUnlimitedRoom) continue;
    const uint64_t bytes = report->memory_limit * kGroupPercentMax / 100;
    if (bytes >= room.bytes) continue;
    room.bytes = bytes;
    room.member = &member;
  }
  return room;
}

GroupFit check_group_fit(const ClusterMap& map, const RoomReports& reports) {
  if (!is_unsplit(map) || key_groups_of(map).empty()) return {};
  const GroupRoom room = room_for_group(map, reports);
  const NodeNumber primary = map.partitions.front().primary.node;
  const RoomReport* const data = primary == kNoNode ? nullptr : reports(primary);
  if (!room.is_complete || data == nullptr) return {.is_known = false};
  if (room.member == nullptr || data->size_of(PartitionIndex{0}).unevictable <= room.bytes)
    return {};
  const std::optional<LargestGroup>& largest = data->largest_group;
  if (!largest || largest->rules != group_rules_digest(map))
    return {.is_known = false, .needs_census = true};
  if (largest->bytes <= room.bytes || QUORIS_PLANTED("split: a key group may overfill a node"))
    return {.needs_census = true};
  return {.needs_census = true,
          .obstacle = fmt::format("a key group of {} bytes would overfill {}, which has room for "
                                  "{}; CLUSTER PLAN SPLIT names the group",
                                  largest->bytes, room.member->name, room.bytes)};
}

uint64_t group_rules_digest(const ClusterMap& map) {
  return hash_bytes(key_groups_of(map), HashSecret{});
}

}  // namespace quoris::topology
