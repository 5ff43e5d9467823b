// The rules that keep a second process with a member's identity from displacing the first.
#pragma once

#include <map>
#include <optional>

#include "cluster/bus/bus.h"
#include "cluster/membership/messages.h"
#include "cluster/raft/configuration.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::control {

// Refuses a member if another process is connected as that member, or if its directory lacks the
// member's last start. `map` holds only committed changes.
[[nodiscard]] std::optional<bus::Notice> refuse_copy(const topology::ClusterMap& map,
                                                     const bus::PeerFacts& peer);

// Drops rumors of a later start of a member that is still connected. Gossip would ignore that
// member from then on.
void drop_rumors_of_copies(const bus::Links& links, membership::Piggyback& piggyback);

// The members that have recently refused this node as outdated. One refusal proves nothing: it may
// come from a cluster of copies, which has committed starts of its own.
class OutdatedRefusals {
 public:
  // Returns true if the voters that don't refuse this node are no majority.
  [[nodiscard]] bool add(NodeNumber refuser, const raft::Configuration& configuration,
                         uint64_t now_us);

 private:
  std::map<NodeNumber, uint64_t> expires_us_;
};

}  // namespace quoris::control
