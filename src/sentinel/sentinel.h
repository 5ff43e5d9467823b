// Sentinel: the state by which a member of a cluster acts as a Redis Sentinel for its clients.
#pragma once

#include "sentinel/master_handover.h"
#include "sentinel/master_queries.h"
#include "sentinel/master_switches.h"
#include "sentinel/member_offsets.h"
#include "sentinel/sentinel_port.h"

namespace quoris::server {

struct Sentinel {
  // `node` and `cluster` must outlive this object.
  Sentinel(SentinelParts& node, member::Member& cluster)
      : handover(node, cluster),
        switches(node, cluster),
        queries(node),
        offsets(node),
        port(node) {}

  // Announces a new master, and answers the queries that waited for it. REQUIRES: no command runs.
  void refresh() {
    switches.refresh();
    queries.check();
  }

  MasterHandover handover;
  MasterSwitches switches;
  MasterQueries queries;
  MasterOffsets offsets;
  SentinelPort port;
};

}  // namespace quoris::server
