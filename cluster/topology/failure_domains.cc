#include "cluster/topology/failure_domains.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/host_identity.h"
#include "cluster/topology/operator_settings.h"

namespace quoris::topology {

namespace {

// Two members cannot listen on one address. If the map says so, a container has been given the
// former address of another, and the two do not share a host.
bool has_reused_address(const ClusterMap& map, const Member& member) {
  return std::ranges::any_of(map.members, [&member](const Member& other) {
    return other.number != member.number && !other.departs &&
           other.addresses.cluster_port == member.addresses.cluster_port &&
           other.addresses.host == member.addresses.host;
  });
}

std::string host_domain_name(const ClusterMap& map, const Member& member) {
  const std::string& host = member.addresses.host;
  if (has_reused_address(map, member)) return host + " (" + member.name + ")";
  return host == "localhost" || host == "::1" ? "127.0.0.1" : host;
}

// Maps each non-empty key to the first member that has it, preferring members with a host-id. Each
// member without a host-id then takes the name of its key's member.
void share_host_names(const std::vector<HostIdentity>& hosts, const std::vector<std::string>& keys,
                      std::vector<std::string>& names) {
  std::map<std::string_view, size_t> first;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!hosts[i].name.empty()) first.try_emplace(keys[i], i);
  }
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!hosts[i].name.empty() || keys[i].empty()) continue;
    names[i] = names[first.try_emplace(keys[i], i).first->second];
  }
}

std::vector<std::string> host_names(const ClusterMap& map, DomainKind kind) {
  std::vector<HostIdentity> hosts;
  std::vector<std::string> addresses;
  std::vector<std::string> kernels;
  std::vector<std::string> names;
  for (const Member& member : map.members) {
    const HostIdentity& host =
        hosts.emplace_back(host_identity_of(map, member).value_or(HostIdentity()));
    addresses.push_back(host_domain_name(map, member));
    kernels.push_back(host.kernel);
    names.push_back(host.name.empty() ? addresses.back() : host.name);
  }
  share_host_names(hosts, addresses, names);
  if (kind == DomainKind::machine) share_host_names(hosts, kernels, names);
  return names;
}

std::vector<std::string> domain_names(const ClusterMap& map, DomainKind kind) {
  std::vector<std::string> names(map.members.size());
  if (kind != DomainKind::rack) names = host_names(map, kind);
  for (size_t i = 0; i < names.size(); ++i) {
    const Member& member = map.members[i];
    if (kind == DomainKind::rack) names[i] = rack_of(map, member);
    if (kind != DomainKind::host_in_rack) continue;
    names[i] = QUORIS_PLANTED("topology: hosts are ignored")
                   ? member.name
                   : rack_of(map, member) + "/" + names[i];
  }
  return names;
}

}  // namespace

FailureDomains failure_domains(const ClusterMap& map, DomainKind kind) {
  const auto is_unidentified = [&map](const Member& member) {
    return host_identity_of(map, member).value_or(HostIdentity()) == HostIdentity();
  };
  FailureDomains domains;
  domains.is_known =
      kind != DomainKind::machine || std::ranges::none_of(map.members, is_unidentified);
  std::map<std::string, uint32_t> indexes;
  for (std::string& name : domain_names(map, kind)) {
    const auto [entry, is_new] =
        indexes.try_emplace(std::move(name), static_cast<uint32_t>(indexes.size()));
    if (is_new) domains.names.push_back(entry->first);
    domains.of_member.push_back(entry->second);
  }
  return domains;
}

std::vector<Location> member_locations(const ClusterMap& map) {
  const FailureDomains racks = failure_domains(map, DomainKind::rack);
  const FailureDomains hosts = failure_domains(map, DomainKind::host_in_rack);
  std::vector<Location> locations(map.members.size());
  for (size_t i = 0; i < locations.size(); ++i) {
    locations[i] = {.rack = racks.of_member[i], .host = hosts.of_member[i]};
  }
  return locations;
}

bool spreads_replicas(const ClusterMap& map) { return map.get(kSpreadReplicasSetting) == "yes"; }

}  // namespace quoris::topology
