#include "server/admin/sentinel/master_switches.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/degraded.h"
#include "server/admin/modules.h"
#include "server/admin/sentinel/sentinel_replies.h"

namespace quoris::server {
namespace {

std::string host_and_port(const topology::Member& member) {
  return fmt::format("{} {}", topology::client_host(member), member.addresses.client_port);
}

}  // namespace

void MasterSwitches::refresh() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == seen_) return;
  if (master_.empty()) master_ = host_and_port(*map.find(topology::client_master(map)));
  // A node that catches up after a restart does not announce the intermediate masters.
  if (!has_current_map(cluster_)) return;
  seen_ = map.version;
  announce_master();
  announce_lost_members();
}

void MasterSwitches::announce_master() {
  const topology::ClusterMap& map = cluster_.map();
  const std::string former =
      std::exchange(master_, host_and_port(*map.find(topology::client_master(map))));
  if (former != master_ && sole_master(node_) != topology::kNoNode) publish_switch(former, master_);
}

void MasterSwitches::announce_lost_members() {
  const topology::ClusterMap& map = cluster_.map();
  std::map<NodeNumber, std::string> living;
  for (const topology::Member& member : map.members) {
    const bool is_there = member.state != topology::MemberState::down &&
                          member.state != topology::MemberState::joining;
    if (is_there) living.emplace(member.number, host_and_port(member));
  }
  living.swap(living_);
  const auto self = living_.find(cluster_.number());
  if (self == living_.end() || sole_master(node_) != topology::kNoNode) return;
  for (const auto& [number, address] : living) {
    if (!living_.contains(number)) publish_switch(address, self->second);
  }
}

const topology::Member* MasterSwitches::successor() const {
  const topology::Member* last_resort = nullptr;
  for (const topology::Member& member : cluster_.map().members) {
    const bool is_fit =
        member.state == topology::MemberState::up && cluster_.is_well(member.number);
    if (!is_fit || member.number == cluster_.number()) continue;
    // The leader would take the role from a degraded member, and might return it to this node.
    if (!topology::is_degraded(cluster_.map(), member.number)) return &member;
    last_resort = &member;
  }
  return last_resort;
}

void MasterSwitches::resign() {
  const topology::Member* const next = successor();
  if (next == nullptr || topology::client_master(cluster_.map()) != cluster_.number()) return;
  // If this fails, the leader records a successor once this node is down.
  if (cluster_.map().partitions.size() == 1) {
    // Without a drain, the shutdown itself hands over at once.
    if (node_.runtime.drain().is_active() &&
        cluster_.supports(topology::Feature::handover_requests)) {
      cluster_.propose(topology::request_handover(cluster_.map()), [](const auto& /*result*/) {});
    }
  } else if (const auto record = topology::record_client_master(cluster_.map(), next->number)) {
    cluster_.propose(*record, [](const auto&... /*result*/) {});
  }
}

void MasterSwitches::announce_exit() {
  refresh();
  const NodeNumber master = sole_master(node_);
  if (master != topology::kNoNode && master != cluster_.number()) return;
  const auto self = living_.find(cluster_.number());
  const topology::Member* const next = successor();
  if (self == living_.end() || next == nullptr) return;
  publish_switch(self->second, host_and_port(*next));
}

void MasterSwitches::publish_switch(const std::string& from, const std::string& to) {
  std::string replica = from;
  std::ranges::replace(replica, ' ', ':');
  for (const std::string& name : master_names(cluster_.map())) {
    node_.exec.pubsub().deliver("+switch-master", fmt::format("{} {} {}", name, from, to));
    // Redis Sentinel lists the old master as a replica next. node-redis reacts only to this event.
    node_.exec.pubsub().deliver("+slave",
                                fmt::format("slave {} {} @ {} {}", replica, from, name, to));
  }
}

}  // namespace quoris::server
