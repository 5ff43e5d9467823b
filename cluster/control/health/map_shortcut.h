// Sends Raft's entries around a slow link, in addition to the direct copy.
//
// A node holds the frames of all peers that have a newer map. So one slow link from the leader
// would delay everybody's requests to that node after each change of the map. The direct copy
// remains, so the relay's failure costs nothing, and Raft ignores the copy that arrives second.
#pragma once

#include "cluster/bus/links.h"
#include "cluster/control/context.h"
#include "cluster/control/health/health_report.h"
#include "cluster/raft/messages.h"

namespace quoris::control {

// Does nothing unless the direct link is slow, and a third node is much faster.
void send_by_shortcut(const Context& context, bus::Links& links, const HealthReports& reports,
                      const membership::Gossip& gossip, NodeNumber to, const raft::Append& append);

}  // namespace quoris::control
