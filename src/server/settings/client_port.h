// The port at which clients reach a node, for those who tell others of it.
#pragma once

#include <string_view>

#include "server/settings/settings.h"

namespace quoris::server {

// The one without TLS if there are two, as Redis tells it.
[[nodiscard]] inline int64_t client_port(const SettingValues& values) {
  return values.port != 0 ? values.port : values.tls_port;
}

// Returns true if clients of that port are directed to the same master by all nodes.
[[nodiscard]] inline bool names_one_master(const SettingValues& values) {
  return values.cluster_client_mode == ClusterClientMode::any ||
         (values.cluster_client_mode == ClusterClientMode::single && values.sentinel_port != 0);
}

// Returns true if clients of some port hash keys themselves.
[[nodiscard]] inline bool serves_slots(const SettingValues& values) {
  return values.cluster_client_mode == ClusterClientMode::slots || values.slots_port != 0 ||
         values.tls_slots_port != 0;
}

inline constexpr std::string_view kGroupsExcludeSlots =
    "key-groups excludes slots ports and cluster-client-mode slots, whose clients hash keys "
    "themselves";

}  // namespace quoris::server
