#include "cluster/topology/host_identity.h"

#include <algorithm>

namespace quoris::topology {

std::optional<HostIdentity> host_identity_of(const ClusterMap& map, const Member& member) {
  return map.get(kHostOf.of(member.number));
}

SetSetting announce_host_identity(NodeNumber member, const HostIdentity& host) {
  return set_key(kHostOf.of(member), host);
}

bool awaits_host_name(const ClusterMap& map, const Member& member) {
  const auto is_named = [&map](const Member& other) {
    const std::optional<HostIdentity> host = host_identity_of(map, other);
    return host && !host->name.empty();
  };
  return !host_identity_of(map, member) && map.settings.size() < kSettingsMax &&
         std::ranges::any_of(map.members, is_named);
}

}  // namespace quoris::topology
