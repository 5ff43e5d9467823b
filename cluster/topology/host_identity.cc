#include "cluster/topology/host_identity.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/field_codec.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

namespace {

std::string host_setting(NodeNumber member) { return fmt::format("{}{}", kHostOf, raw(member)); }

}  // namespace

std::optional<HostIdentity> host_identity_of(const ClusterMap& map, const Member& member) {
  const std::string* const value = map.find_setting(host_setting(member.number));
  if (value == nullptr) return std::nullopt;
  return decode_fields<HostIdentity>(*value);
}

SetSetting announce_host_identity(NodeNumber member, const HostIdentity& host) {
  return {.name = host_setting(member), .value = encode_fields(host)};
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
