// SwitchoverSetting: the value of the map's source setting between FAILOVER and the demotion.
//
//   "none attempt:phase:node"
//   "none attempt:reason"      after an abort; the reason is quoted, without spaces and colons
//
// Other readers see a cluster without a source. Sharing the setting makes the demotion, an abort
// and REPLICAOF exclude each other. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/runtime/runtime.h"

namespace quoris::server {

struct SwitchoverSetting {
  uint64_t attempt = 0;  // random
  Switchover phase = Switchover::pausing;
  NodeNumber node{0};  // the acting node
};

[[nodiscard]] std::optional<SwitchoverSetting> switchover_in(const topology::ClusterMap& map);

[[nodiscard]] topology::GuardedSetting set_switchover(const topology::ClusterMap& map,
                                                      const SwitchoverSetting& setting);

// Without a switchover the change is a no-op, which is still refused if `map` is stale.
[[nodiscard]] topology::GuardedSetting abort_switchover(const topology::ClusterMap& map,
                                                        std::string_view reason);

// Returns why the last switchover was aborted, or an empty string.
[[nodiscard]] std::string abort_reason_in(const topology::ClusterMap& map);

}  // namespace quoris::server
