#include "view/cluster_view.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/host_port.h"
#include "cluster/member/member.h"
#include "cluster/topology/tls_ports.h"
#include "server/settings/client_port.h"
#include "server/settings/versions.h"
#include "server/storage/replica_memory.h"
#include "view/keyspace_figures.h"
#include "view/node_view.h"

namespace quoris::server {

namespace {

// Returns the host to which the client has connected. A Unix socket counts as loopback.
std::string local_host(const Stream& client) {
  const auto local = parse_host_port(client.local_address());
  return client.is_unix() || !local ? "127.0.0.1" : local->host;
}

}  // namespace

ClusterView cluster_view(NodeView& node) {
  if (node.runtime.cluster() != nullptr) return node.runtime.cluster()->view();
  // The host stays empty, as in Redis for a node that has not met another. Clients then use the
  // address that they connected to.
  topology::Member self;
  self.name = node.runtime.node_id();
  self.addresses.client_port = static_cast<uint16_t>(client_port(node.runtime.values()));
  self.program = kQuorisVersion;
  self.state = topology::MemberState::up;
  const persistence::DataDirectory* directory = node.storage.durability().directory();
  self.identity = directory != nullptr ? directory->identity().node_id : node.runtime.run_id();
  ClusterView view;
  view.lone.members.push_back(std::move(self));
  view.statuses.emplace_back();
  return view;
}

ClusterView cluster_view_for(NodeView& node, const Session& client) {
  ClusterView view = cluster_view_for(node, client.stream());
  if (client.is_on_slots_port()) view.master = topology::kNoNode;
  if (const member::Member* const cluster = node.runtime.cluster()) {
    view.slots_ports = slots_ports_for(*cluster, client);
  }
  return view;
}

ClusterView cluster_view_for(NodeView& node, const Stream& client) {
  ClusterView view = cluster_view(node);
  view.is_for_tls = client.is_encrypted();
  view.master = sole_master(node);
  const std::vector<topology::Member>& members = view.map().members;
  const bool is_guess = members.size() == 1 && topology::client_host(members[0]) == "127.0.0.1" &&
                        node.runtime.values().announce_host.empty();
  if (!is_guess) return view;
  std::string address = local_host(client);
  if (address == "127.0.0.1") return view;
  view.lone = view.map();
  view.shared = nullptr;
  view.lone.members[0].addresses.host = std::move(address);
  return view;
}

void fill_own_address(const Stream& client, ClusterView& view) {
  if (view.shared != nullptr || view.lone.members.empty()) return;
  view.lone.members.front().addresses.announce_host = local_host(client);
}

std::vector<member::MemberDetails> details_of_members(NodeView& node, const ClusterView& view) {
  std::vector<member::MemberDetails> all;
  for (const topology::Member& member : view.map().members) {
    member::MemberDetails& details = all.emplace_back();
    if (view.shared != nullptr) details = node.runtime.cluster()->details(member.number);
    if (member.number != view.self) continue;
    details.keys = held_keys(node);
    details.load = own_load(node.runtime, node.storage);
  }
  return all;
}

NodeNumber sole_master(NodeView& node) {
  const member::Member* const cluster = node.runtime.cluster();
  const bool serves_all_keys = cluster != nullptr && cluster->is_member() &&
                               cluster->map().shares_data() &&
                               names_one_master(node.runtime.values());
  return serves_all_keys ? node.owner.shown_master() : topology::kNoNode;
}

bool has_current_map(const member::Member& cluster) {
  return cluster.map().members.size() == 1 || !cluster.is_from_before(cluster.map().version) ||
         cluster.is_held_back();
}

topology::ClientDirectory directory_of(const ClusterView& view) {
  return {view.map(), view.self, view.is_for_tls, view.slots_ports};
}

ClusterView slots_port_view(const ClusterView& view) {
  const topology::ClusterMap& map = view.map();
  const topology::ClientDirectory directory = directory_of(view);
  ClusterView shown = view;
  shown.shared = nullptr;
  shown.lone = map;
  shown.lone.members.clear();
  shown.statuses.clear();
  for (size_t i = 0; i < map.members.size(); ++i) {
    const topology::Member& member = map.members[i];
    if (directory.master_port(member) == 0) continue;
    shown.lone.members.push_back(member);
    shown.statuses.push_back(view.statuses[i]);
  }
  std::vector<NodeNumber> readable;
  for (const topology::Member& member : shown.lone.members) {
    if (directory_of(shown).replica_port(member) != 0) readable.push_back(member.number);
  }
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    topology::Partition& partition = shown.lone.partitions[i];
    partition.primary.node = directory.master_of(static_cast<PartitionIndex>(i));
    std::erase_if(partition.replicas,
                  [&](NodeNumber node) { return !topology::contains(readable, node); });
  }
  return shown;
}

uint16_t told_port(const ClusterView& view, const topology::Member& member) {
  const uint16_t port = directory_of(view).master_port(member);
  return port != 0 ? port : topology::client_port(view.map(), member, view.is_for_tls);
}

std::string client_address(const topology::Member& member) {
  return client_address(member, member.addresses.client_port);
}

std::string slots_address(const topology::ClusterMap& map, const topology::Member& member) {
  const topology::SlotsPorts ports = topology::slots_ports_of(map, member);
  const uint16_t port = ports.master != 0 ? ports.master : ports.tls_master;
  return port != 0 ? client_address(member, port) : std::string();
}

std::string name_and_address(const topology::ClusterMap& map, NodeNumber node) {
  const topology::Member* const member = map.find(node);
  if (member == nullptr) return std::to_string(raw(node));
  return member->name + ' ' + client_address(*member);
}

bool is_ip_address(std::string_view host) {
  if (host.find(':') != std::string_view::npos) return true;
  const bool is_dotted =
      std::ranges::all_of(host, [](char c) { return c == '.' || (c >= '0' && c <= '9'); });
  return is_dotted && std::ranges::count(host, '.') == 3;
}

std::vector<std::vector<topology::SlotRange>> slots_by_member(const topology::ClusterMap& map) {
  std::vector<std::vector<topology::SlotRange>> all(map.members.size());
  for (const topology::OwnedRange& owned : topology::owned_ranges(map)) {
    const auto member =
        std::ranges::lower_bound(map.members, owned.primary, {}, &topology::Member::number);
    if (member == map.members.end() || member->number != owned.primary) continue;
    auto& ranges = all[static_cast<size_t>(member - map.members.begin())];
    if (!ranges.empty() && raw(ranges.back().last) + 1 == raw(owned.slots.first)) {
      ranges.back().last = owned.slots.last;
    } else {
      ranges.push_back(owned.slots);
    }
  }
  return all;
}

}  // namespace quoris::server
