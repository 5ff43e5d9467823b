// SourceSetting: the entry of the cluster map that says which server the cluster follows, and which
// process holds the link to it.
//
//   "host port holder boot generation origin home"
//   "host port holder"   while a member runs release 0.1.0, which reads only this form: unfenced
//   "none number"        after REPLICAOF NO ONE. The number is random, so that a delayed proposal
//                        that was made against an earlier value is refused.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/host_port.h"
#include "base/ids.h"
#include "cluster/topology/map_change.h"
#include "cluster/topology/operator_settings.h"

namespace quoris::server {

using topology::kSourceSetting;

struct SourceSetting {
  HostPort address;
  NodeNumber holder{0};  // of the link; 0: the node runs alone
  BootNumber boot{0};    // of the holder
  // Grows whenever the link passes to another process: the version of the map that it was claimed
  // from. 0: the link is unfenced.
  uint64_t generation = 0;
  uint64_t origin = 0;  // the first generation since REPLICAOF
  NodeNumber home{0};   // the node that received REPLICAOF

  [[nodiscard]] bool is_fenced() const { return generation != 0; }

  bool operator==(const SourceSetting&) const = default;
};

// Returns nothing if the cluster follows no source.
[[nodiscard]] std::optional<SourceSetting> source_in(const topology::ClusterMap& map);

[[nodiscard]] std::string format_source(const SourceSetting& source);

// Returns a change of `name` that is refused unless the source setting is still as in `map`.
[[nodiscard]] topology::GuardedSetting while_source_unchanged(const topology::ClusterMap& map,
                                                              std::string name,
                                                              std::optional<std::string> value);

// Returns the change that gives the link to this process, under a new generation.
[[nodiscard]] topology::GuardedSetting claim_link(const topology::ClusterMap& map,
                                                  SourceSetting source, NodeNumber self,
                                                  BootNumber boot);

// Returns the node that should hold the link: its home, else its holder, else any node that is up.
[[nodiscard]] NodeNumber preferred_holder(const topology::ClusterMap& map,
                                          const SourceSetting& source);

}  // namespace quoris::server
