#include "cluster/control/bootstrap/vacant_seeds.h"

#include <algorithm>

#include "base/planted.h"
#include "cluster/bus/bus.h"
#include "cluster/control/identity/second_cluster.h"
#include "cluster/topology/healing.h"

namespace quoris::control {

const std::vector<HostPort>& VacantSeeds::update(const topology::ClusterMap& map) {
  vacant_.clear();
  if (!(has_forgotten_members(map) || was_recovered(map)) ||
      QUORIS_PLANTED("loss: forgotten seeds are not called")) {
    return vacant_;
  }
  if (!std::ranges::equal(members_, map.members, {}, {}, &topology::Member::number)) {
    occupied_.clear();
    members_.clear();
    for (const topology::Member& member : map.members) members_.push_back(member.number);
  }
  for (const HostPort& seed : configured_) {
    const auto is_there = [&seed](const topology::Member& member) {
      return member.addresses.host == seed.host && member.addresses.cluster_port == seed.port;
    };
    if (occupied_.contains(format_host_port(seed)) || std::ranges::any_of(map.members, is_there))
      continue;
    vacant_.push_back(seed);
  }
  return vacant_;
}

bool VacantSeeds::on_refused(const topology::ClusterMap& map, const bus::RefusalReport& report) {
  const auto is_called = [&report](const HostPort& seed) {
    return format_host_port(seed) == report.address;
  };
  if (!report.began_here || std::ranges::none_of(vacant_, is_called)) return false;
  const bool is_occupied = report.notice.reason == bus::Refusal::itself ||
                           report.notice.reason == bus::Refusal::other_cluster ||
                           map.find_identity(report.node.identity) != nullptr;
  return is_occupied && occupied_.insert(report.address).second;
}

}  // namespace quoris::control
