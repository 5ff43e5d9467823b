// What FAULT STATUS shows, put together from the bus's rules, counters and queues.
// Pure.
#pragma once

#include <vector>

#include "cluster/bus/bus.h"
#include "cluster/fault/fault_rules.h"
#include "cluster/member/status.h"

namespace quoris::member {

// The rules as FAULT takes them, with nodes as `namer` calls them; and of each peer one entry per
// kind of link. Its counters are kept over reconnects, as long as the peer is known.
[[nodiscard]] FaultStatus fault_status_of(const fault::FaultRules& rules,
                                          const fault::NodeNamer& namer,
                                          const std::vector<bus::PeerStatus>& peers,
                                          const std::vector<bus::LinkStatus>& links);

}  // namespace quoris::member
