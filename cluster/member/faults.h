// Builds the FAULT STATUS reply from the bus's rules, counters and queues.
// Pure.
#pragma once

#include <vector>

#include "cluster/bus/bus.h"
#include "cluster/fault/fault_rules.h"
#include "cluster/member/status.h"

namespace quoris::member {

// Builds the data for FAULT STATUS: the fault injection rules, with node names from `namer`, and
// traffic counters per peer and kind of link. The counters of a known peer survive reconnects.
[[nodiscard]] FaultStatus fault_status_of(const fault::FaultRules& rules,
                                          const fault::NodeNamer& namer,
                                          const std::vector<bus::PeerStatus>& peers,
                                          const std::vector<bus::LinkStatus>& links);

}  // namespace quoris::member
