#include "cluster/control/newcomer_wait.h"

#include <fmt/format.h>

#include <string>

#include "base/conditions/table.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"

namespace quoris::control {

namespace {

std::string why_newcomer_waits(const Context& context) {
  const topology::ClusterMap& map = context.map;
  const topology::Member* const self = context.own_entry();
  if (self == nullptr || !map.shares_data() || is_forming(map)) return {};
  if (self->state == topology::MemberState::joining) return "this node is joining the cluster";
  if (!is_waiting_newcomer(map, self->number)) return {};
  for (const topology::Member& member : map.members) {
    if (member.state != topology::MemberState::down || &member == self) continue;
    if (!holds_replicas(map, member.number)) continue;
    return fmt::format("this node is new, and {} is down and still has replicas", member.name);
  }
  return "this node is new, and waits until all replicas are in sync and all voters answer";
}

}  // namespace

void update_newcomer_wait(const Context& context) {
  context.conditions.set(Condition::newcomer_waiting, why_newcomer_waits(context));
}

}  // namespace quoris::control
