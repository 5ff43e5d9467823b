#include "sentinel/master_switches.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/tls_ports.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel.h"

namespace quoris::server {

MasterSwitches::Address MasterSwitches::address_of(const topology::Member& member) const {
  const auto text = [&](bool is_tls) {
    return fmt::format("{} {}", topology::client_host(member),
                       topology::client_port(cluster_.map(), member, is_tls));
  };
  return {text(false), text(node_.runtime.values().tls_sentinel)};
}

MasterSwitches::Address MasterSwitches::current_master() const {
  if (const auto& source = node_.runtime.upstream().source) {
    const std::string text = fmt::format("{} {}", source->address.host, source->address.port);
    return {text, text};
  }
  return address_of(*cluster_.map().find(topology::client_master(cluster_.map())));
}

void MasterSwitches::refresh() {
  if (node_.sentinel->handover.is_pending()) return;
  const LogIndex version = cluster_.map().version;
  if (version == seen_ && was_standby_ == node_.runtime.upstream().is_active()) return;
  if (!master_) master_ = current_master();
  // A node that catches up after a restart does not announce the intermediate masters.
  if (!has_current_map(cluster_)) return;
  seen_ = version;
  announce_master();
  announce_members();
}

void MasterSwitches::announce_master() {
  const Address former = std::exchange(*master_, current_master());
  const bool is_standby = node_.runtime.upstream().is_active();
  const bool involves_source = std::exchange(was_standby_, is_standby) || is_standby;
  if (involves_source || sole_master(node_) != topology::kNoNode) publish_switch(former, *master_);
}

void MasterSwitches::announce_members() {
  const auto lived = std::exchange(living_, {});
  const auto were_down = std::exchange(down_, {});
  for (const topology::Member& member : cluster_.map().members) {
    if (member.state == topology::MemberState::down) {
      down_.insert(member.number);
    } else if (member.state != topology::MemberState::joining) {
      living_.emplace(member.number, address_of(member));
    }
  }
  const auto self = living_.find(cluster_.number());
  if (self == living_.end() || was_standby_) return;
  for (const auto& [number, address] : lived) {
    if (living_.contains(number)) continue;
    if (sole_master(node_) == topology::kNoNode) publish_switch(address, self->second);
    publish_replica(SentinelChannel::sentinel_port, "+sdown", address, *master_);
  }
  for (const auto& [number, address] : living_) {
    if (lived.empty() || lived.contains(number)) continue;
    publish_replica(SentinelChannel::sentinel_port,
                    were_down.contains(number) ? "-sdown" : "+slave", address, *master_);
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
    if (node_.runtime.drain().is_active()) {
      cluster_.propose(topology::request_handover(cluster_.map()), [](const auto& /*result*/) {});
    }
  } else if (const auto record = topology::record_client_master(cluster_.map(), next->number)) {
    cluster_.propose(*record, [](const auto&... /*result*/) {});
  }
}

void MasterSwitches::announce_exit() {
  node_.sentinel->handover.finish();
  refresh();
  if (node_.runtime.upstream().is_active()) return;
  const NodeNumber master = sole_master(node_);
  if (master != topology::kNoNode && master != cluster_.number()) return;
  const auto self = living_.find(cluster_.number());
  const topology::Member* const next = successor();
  if (self == living_.end() || next == nullptr) return;
  publish_switch(self->second, address_of(*next));
}

void MasterSwitches::publish_switch(const Address& from, const Address& to) {
  const std::string& configured = node_.runtime.values().sentinel_master_name;
  for (const auto channel : {SentinelChannel::data_port, SentinelChannel::sentinel_port}) {
    const auto i = static_cast<size_t>(channel);
    if (from[i] == to[i]) continue;
    for (const std::string& name : master_names(cluster_.map(), configured, channel)) {
      publish(channel, "+switch-master", fmt::format("{} {} {}", name, from[i], to[i]));
    }
    // Redis Sentinel lists the old master as a replica next. node-redis reacts only to this event.
    publish_replica(channel, "+slave", from, to);
  }
}

void MasterSwitches::publish_replica(SentinelChannel channel, std::string_view event,
                                     const Address& replica, const Address& master) {
  const auto i = static_cast<size_t>(channel);
  std::string label = replica[i];
  std::ranges::replace(label, ' ', ':');
  const std::string& configured = node_.runtime.values().sentinel_master_name;
  for (const std::string& name : master_names(cluster_.map(), configured, channel)) {
    publish(channel, event,
            replica == master
                ? fmt::format("master {} {}", name, master[i])
                : fmt::format("slave {} {} @ {} {}", label, replica[i], name, master[i]));
  }
}

void MasterSwitches::publish(SentinelChannel channel, std::string_view event,
                             std::string_view message) {
  if (channel == SentinelChannel::sentinel_port) {
    node_.sentinel->port.publish(event, message);
  } else if (node_.runtime.values().sentinel_port == 0 ||
             node_.runtime.reports_cluster_mode(ClientPort::usual)) {
    node_.exec.pubsub().deliver(event, message);
  }
}

}  // namespace quoris::server
