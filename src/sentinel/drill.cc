#include "sentinel/drill.h"

#include <algorithm>
#include <optional>
#include <string>

#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/failover_drill.h"
#include "command/sentinel_errors.h"
#include "sentinel/parts.h"

namespace quoris::server {
namespace {

// Returns the next healthy member after the master, so that repeated drills visit every node.
NodeNumber next_master(const member::Member& cluster, NodeNumber master) {
  NodeNumber lowest = topology::kNoNode;
  for (const topology::Member& member : cluster.map().members) {
    const bool is_fit = member.state == topology::MemberState::up && !member.departs &&
                        !topology::is_degraded(cluster.map(), member.number) &&
                        (member.number == cluster.number() || cluster.is_well(member.number));
    if (!is_fit || member.number == master) continue;
    if (member.number > master) return member.number;
    if (lowest == topology::kNoNode) lowest = member.number;
  }
  return lowest;
}

// Waits until `former` is no longer the master.
void await_handover(Runtime& runtime, NodeNumber former, uint64_t waited_us,
                    const ChangeDone& done) {
  if (topology::client_master(runtime.cluster()->map()) != former) return done({});
  if (waited_us > member::timing().transfer_retry_us) {
    return done(std::string(command::errors::kNoGoodReplica));
  }
  const uint64_t tick_us = member::timing().tick_us;
  static_cast<void>(runtime.env().timers.schedule(
      tick_us, [=, &runtime] { await_handover(runtime, former, waited_us + tick_us, done); }));
}

ChangeStep drill_record(NodeNumber master) {
  return [master](const topology::ClusterMap& map) -> std::optional<topology::MapChange> {
    const topology::Member* const former = map.find(master);
    if (former == nullptr) return std::nullopt;
    return topology::record_drill(map, *former);
  };
}

}  // namespace

Drill plan_drill(SentinelParts& node, std::string_view name, SentinelChannel channel) {
  const member::Member& cluster = *node.runtime.cluster();
  const std::string& configured = node.runtime.values().sentinel_master_name;
  if (!cluster.is_member() ||
      std::ranges::count(master_names(cluster.map(), configured, channel), name) == 0) {
    return {.refusal = command::errors::kNoSuchMaster};
  }
  if (sole_master(node) == topology::kNoNode) {
    return {.refusal = command::errors::kEveryNodeIsMaster};
  }
  const NodeNumber master = topology::client_master(cluster.map());
  const NodeNumber next = next_master(cluster, master);
  if (next == topology::kNoNode) return {.refusal = command::errors::kNoGoodReplica};
  // The drill is recorded before the role moves, so that the master dismisses its clients ahead of
  // the announcement.
  if (cluster.map().partitions.size() == 1) {
    // The master is the primary, which drains its requests before it hands over.
    return {.steps = {drill_record(master), &topology::request_handover},
            .then = [&runtime = node.runtime, master](const ChangeDone& done) {
              await_handover(runtime, master, 0, done);
            }};
  }
  const auto move_role = [next](const topology::ClusterMap& map) {
    return std::optional<topology::MapChange>(topology::record_client_master(map, next));
  };
  return {.steps = {drill_record(master), move_role}};
}

}  // namespace quoris::server
