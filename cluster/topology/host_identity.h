// What each member announces about the machine that it runs on. Pure.
#pragma once

#include <optional>
#include <string>

#include "cluster/topology/map_change.h"

namespace quoris::topology {

// An empty field is unknown.
struct HostIdentity {
  std::string name{};  // the setting host-id
  // The kernel's boot id, which all containers of a machine share. /etc/machine-id would not do,
  // because it belongs to a container's image.
  std::string kernel{};

  bool operator==(const HostIdentity&) const = default;
  static constexpr FieldList<&HostIdentity::name, &HostIdentity::kernel> kFields{};
};

// Returns nothing if the member has announced none.
[[nodiscard]] std::optional<HostIdentity> host_identity_of(const ClusterMap& map,
                                                           const Member& member);

[[nodiscard]] SetSetting announce_host_identity(NodeNumber member, const HostIdentity& host);

// True if placement uses host names, and this member is about to announce its own. Replicas that it
// got before that might have to move again.
[[nodiscard]] bool awaits_host_name(const ClusterMap& map, const Member& member);

}  // namespace quoris::topology
