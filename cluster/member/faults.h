// Builds the FAULT STATUS reply from the bus's rules, counters and queues.
// Pure.
#pragma once

#include <vector>

#include "cluster/bus/bus.h"
#include "cluster/fault/fault_rules.h"
#include "cluster/member/status.h"

namespace quoris::member {

// Returns the rules in FAULT syntax, with node names from `namer`, and one entry per peer and kind
// of link. The counters survive reconnects as long as the peer is known.
[[nodiscard]] FaultStatus fault_status_of(const fault::FaultRules& rules,
                                          const fault::NodeNamer& namer,
                                          const std::vector<bus::PeerStatus>& peers,
                                          const std::vector<bus::LinkStatus>& links);

}  // namespace quoris::member
