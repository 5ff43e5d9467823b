// The rules that keep a second process with a member's identity from displacing the first.
#pragma once

#include <optional>

#include "cluster/bus/bus.h"
#include "cluster/membership/messages.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::control {

// Refuses a member if another process is connected as that member, or if its directory lacks the
// member's last start. `map` holds only committed changes.
[[nodiscard]] std::optional<bus::Notice> refuse_copy(const topology::ClusterMap& map,
                                                     const bus::PeerFacts& peer);

// Drops rumors of a later start of a member that is still connected. Gossip would ignore that
// member from then on.
void drop_rumors_of_copies(const bus::Links& links, membership::Piggyback& piggyback);

}  // namespace quoris::control
