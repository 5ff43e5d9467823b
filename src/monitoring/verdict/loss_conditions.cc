#include "monitoring/verdict/loss_conditions.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/units.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/losses.h"
#include "cluster/topology/plan_costs.h"
#include "monitoring/verdict/cache_losses.h"

namespace quoris::server {
namespace {

// One FORCE covers all removed members, so only the first is named.
void add_awaited_consent(const topology::ClusterMap& map, Verdict& verdict) {
  for (const topology::Member& member : map.members) {
    if (!is_removed(map, member) || successor_of(map, member) == nullptr) continue;
    const std::optional<std::string> cost = data_at_risk(map, {}, member.number);
    if (!cost) continue;
    verdict.add(Condition::keys_unavailable,
                fmt::format("nodes came back empty, so {}: start one with its old disk, or "
                            "accept the loss with CLUSTER REMOVE {} FORCE",
                            *cost, member.name));
    return;
  }
}

}  // namespace

void add_loss_conditions(const topology::ClusterMap& map, const SettingValues& values,
                         Verdict& verdict) {
  if (!map.shares_data()) return;
  add_awaited_consent(map, verdict);
  const bool is_cache = tolerates_loss(values);
  const topology::UnacknowledgedLosses losses = unacknowledged_losses(map);
  if (losses.partitions == 0) return;
  verdict.add(
      is_cache ? Condition::possible_loss_tolerated : Condition::possible_loss,
      fmt::format("{} of {} partitions may have lost acknowledged writes, first at {:%F %T} UTC",
                  losses.partitions, map.partitions.size(),
                  fmt::gmtime(static_cast<std::time_t>(losses.first_ms / kMsPerSecond))));
}

}  // namespace quoris::server
