// SourceSetting: the entry of the cluster map that says which server the cluster follows, and which
// process holds the link to it.
//
//   "host port holder boot generation origin home"
//                        Words follow for the link's state.
//   "host port holder"   as stored by release 0.1.0. No node connects before it has claimed it.
//   "host port 0"        in a cluster that was created with `replicaof`, until it has formed
//   "none number"        after REPLICAOF NO ONE. The number is random, so that a delayed proposal
//                        that was made against an earlier value is refused.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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
  // from. 0: the node runs alone, or no node has claimed the link yet.
  uint64_t generation = 0;
  uint64_t origin = 0;  // the first generation since REPLICAOF
  NodeNumber home{0};   // the node that received REPLICAOF

  // The link's state. A change of these members does not restart the link.
  // The holder receives no more, applies what is stored, and then removes the source.
  bool is_promoting = false;
  // After FAILOVER: this site's replication id, until the source has taken over under a new one.
  std::string handover_id{};
  bool is_handover_forced = false;
  bool was_demoted = false;  // by FAILOVER
  // The data comes from Quoris. A full sync under another id waits for REPLICAOF FORCE, and a
  // command that fails stops the link.
  bool is_guarded = false;
  bool is_stopped = false;  // such a command has failed; a repeated REPLICAOF starts a full sync
  // The address comes from a changed configuration, which is no consent to replace the data.
  bool is_redirected = false;
  // Nothing has shown yet that the source has this site's history. Until then, a full sync replaces
  // keys only if the writes that the source lacks can be saved exactly.
  bool is_unconfirmed = false;
  bool may_replace = false;  // REPLICAOF had FORCE, and the link has not been up since
  std::vector<HostPort> other_addresses{};  // of the source's cluster

  [[nodiscard]] bool is_fenced() const { return generation != 0; }

  [[nodiscard]] bool is_same_link(const SourceSetting& other) const {
    return address == other.address && holder == other.holder && boot == other.boot &&
           generation == other.generation;
  }

  bool operator==(const SourceSetting&) const = default;
};

// Returns the setting that REPLICAOF asks for, without a holder. A Sentinel only moves a follower
// to the successor of its `present` source, whose history it vouches for.
[[nodiscard]] SourceSetting chosen_source(const HostPort& address,
                                          const std::optional<SourceSetting>& present,
                                          bool is_forced, bool is_sentinel);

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

// Returns the change that asks the holder to promote the cluster. Without a source it is a no-op,
// which is still refused if `map` is stale.
[[nodiscard]] topology::GuardedSetting begin_promotion(const topology::ClusterMap& map);

// Returns the setting's value for a cluster without a source.
[[nodiscard]] std::string format_no_source(uint64_t random);

// Returns the node that should hold the link: its home, else its holder, else any node that is up.
[[nodiscard]] NodeNumber preferred_holder(const topology::ClusterMap& map,
                                          const SourceSetting& source);

}  // namespace quoris::server
