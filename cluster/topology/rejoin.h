// The map's part of a rejoin, in which a member gives up its files and joins as a new node.
//
// A successor that an operator starts may accept the loss of whatever only its predecessor held
// (departures.h). A rejoin is automatic and must not, so the predecessor is marked first. Pure.
#pragma once

#include "cluster/topology/map_change.h"

namespace quoris::topology {

[[nodiscard]] bool is_rejoining(const ClusterMap& map, const Member& member);
[[nodiscard]] SetSetting mark_rejoining(const Member& member);

// The member has asked to rejoin while a partition lacked its majority. REMOVE FORCE is the way out
// of that, so it doesn't ban this member. mark_rejoining() replaces the mark.
[[nodiscard]] bool is_rejoin_blocked(const ClusterMap& map, const Member& member);
[[nodiscard]] std::optional<SetSetting> mark_rejoin_blocked(const ClusterMap& map,
                                                            const Member& member);

// The member is in quarantine or has rejoined, so it will never report the replicas that it had.
[[nodiscard]] inline bool has_unusable_files(const ClusterMap& map, const Member& member) {
  return member.state == MemberState::down &&
         (is_rejoining(map, member) || is_rejoin_blocked(map, member));
}

}  // namespace quoris::topology
