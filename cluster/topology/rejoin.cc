#include "cluster/topology/rejoin.h"

#include <fmt/format.h>

namespace quoris::topology {

namespace {

bool has_rejoin_mark(const ClusterMap& map, const SetSetting& mark) {
  return map.copy_setting(mark.name) == mark.value;
}

SetSetting blocked_rejoin_mark(const Member& member) {
  return set_key(kRejoinOf.of(member.number), fmt::format("blocked-{}", raw(member.boot)));
}

}  // namespace

bool is_rejoining(const ClusterMap& map, const Member& member) {
  return has_rejoin_mark(map, mark_rejoining(member));
}

SetSetting mark_rejoining(const Member& member) {
  return set_key(kRejoinOf.of(member.number), std::to_string(raw(member.boot)));
}

bool is_rejoin_blocked(const ClusterMap& map, const Member& member) {
  return has_rejoin_mark(map, blocked_rejoin_mark(member));
}

std::optional<SetSetting> mark_rejoin_blocked(const ClusterMap& map, const Member& member) {
  if (is_rejoining(map, member) || is_rejoin_blocked(map, member)) return std::nullopt;
  return blocked_rejoin_mark(member);
}

}  // namespace quoris::topology
