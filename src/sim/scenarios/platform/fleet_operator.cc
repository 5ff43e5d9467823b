#include "sim/scenarios/platform/fleet_operator.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/units.h"
#include "cluster/topology/operator_settings.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

void FleetOperator::interfere(const Machine& member) {
  if (rng_.chance(400)) return send(member, {"CLUSTER", "REBALANCE", "PAUSE"});
  send(member, {"CONFIG", "SET", "weight", std::to_string(rng_.between(2, 4))});
}

void FleetOperator::remove_deleted(const Machine& through) {
  const topology::ClusterMap* const map = newest_map(site_);
  if (map == nullptr) return;
  for (const topology::Member& member : map->members) {
    const auto has_name = [&](const Machine* one) {
      return fleet_.flags(*one).name == member.name;
    };
    if (std::ranges::any_of(fleet_.members(), has_name)) continue;
    for (Observer* observer : site_.observers()) observer->on_retired_removal(member.number);
    send(through, {"CLUSTER", "REMOVE", std::to_string(raw(member.number))});
  }
}

void FleetOperator::resume_at(uint64_t time_us) {
  if (std::exchange(resume_us_, time_us) == 0) resume();
}

// It never stops, because a pause may apply late.
void FleetOperator::resume() {
  site_.queue().schedule(kUsPerSecond, [this] { resume(); });
  const topology::ClusterMap* const map = newest_map(site_);
  if (map == nullptr || site_.now_us() < resume_us_ || !topology::are_moves_paused(*map)) return;
  for (const Machine* machine : fleet_.running())
    send(*machine, {"CLUSTER", "REBALANCE", "RESUME"});
}

void FleetOperator::send(const Machine& to, const std::vector<std::string>& command) {
  const auto idle = std::ranges::find_if(clients_, &ScriptedClient::is_idle);
  ScriptedClient& client = idle != clients_.end() ? *idle : clients_.emplace_back(site_);
  client.reconnect();
  client.pin(to.index());
  client.send({command}, [](const Replies& /*replies*/) {});
}

}  // namespace quoris::sim
