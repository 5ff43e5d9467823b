// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
#pragma once

#include "server/exec/node_context.h"

namespace quoris::server {

struct SwitchoverParts;

void handle_failover(ContextOf<SwitchoverParts> context);

}  // namespace quoris::server
