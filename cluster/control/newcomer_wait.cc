#include "cluster/control/newcomer_wait.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/conditions/table.h"
#include "cluster/topology/features.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/split.h"

namespace quoris::control {

namespace {

// Beside an older member, no newcomer is marked. So a node goes on waiting from its join, or for
// the member whose replacement the map says it is.
bool waits_unmarked(const Context& context, const topology::Member& dead) {
  const auto is_this_pair = [&](const topology::Replacement& pair) {
    return pair.newcomer == context.self.number && pair.replaced == dead.number;
  };
  return context.conditions.has(Condition::newcomer_waiting) ||
         std::ranges::any_of(split_state(context.map).replacements, is_this_pair);
}

std::string why_newcomer_waits(const Context& context) {
  const topology::ClusterMap& map = context.map;
  const topology::Member* const self = context.own_entry();
  if (self == nullptr || !map.shares_data() || is_forming(map)) return {};
  if (self->state == topology::MemberState::joining) return "this node is joining the cluster";
  const bool heals = supports(map, topology::Feature::healing);
  if (heals && !is_waiting_newcomer(map, self->number)) return {};
  for (const topology::Member& member : map.members) {
    if (member.state != topology::MemberState::down || &member == self) continue;
    if (!holds_replicas(map, member.number) || !(heals || waits_unmarked(context, member)))
      continue;
    return fmt::format("this node is new, and {} is down and still has replicas{}", member.name,
                       heals || member.departs ? "" : "; start it, or use CLUSTER REMOVE");
  }
  return heals ? "this node is new, and waits until all replicas are in sync and all voters answer"
               : "";
}

}  // namespace

void update_newcomer_wait(const Context& context) {
  context.conditions.set(Condition::newcomer_waiting, why_newcomer_waits(context));
}

}  // namespace quoris::control
