#include "cluster/topology/failure_domains.h"

#include <algorithm>
#include <map>

#include "base/planted.h"
#include "cluster/topology/features.h"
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

std::string domain_name(const ClusterMap& map, const Member& member, DomainKind kind) {
  if (kind == DomainKind::rack) return rack_of(map, member);
  if (kind == DomainKind::host) return host_domain_name(map, member);
  if (QUORIS_PLANTED("topology: hosts are ignored")) return member.name;
  return rack_of(map, member) + "/" + host_domain_name(map, member);
}

}  // namespace

FailureDomains failure_domains(const ClusterMap& map, DomainKind kind) {
  FailureDomains domains;
  std::map<std::string, uint32_t> indexes;
  for (const Member& member : map.members) {
    const auto [entry, is_new] =
        indexes.try_emplace(domain_name(map, member, kind), static_cast<uint32_t>(indexes.size()));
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

// A leader of an older release would move the replicas back.
bool spreads_replicas(const ClusterMap& map) {
  const std::string* const value = map.find_setting(kSpreadReplicasSetting);
  return value != nullptr && *value == "yes" && supports(map, Feature::host_domains);
}

}  // namespace quoris::topology
