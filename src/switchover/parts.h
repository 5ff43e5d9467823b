// SwitchoverParts: the parts of a node that the module `switchover` uses.
#pragma once

#include "sentinel/parts.h"

namespace quoris::server {

class Failover;
class Jobs;

struct SwitchoverParts : SentinelParts {
  Jobs& jobs;
  Failover* failover = nullptr;  // never null once the node is built
};

}  // namespace quoris::server
