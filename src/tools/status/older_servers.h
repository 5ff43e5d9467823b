// The verdict of `quoris status` on a server before 0.5.0, which reports no conditions.
#pragma once

#include "tools/status/findings.h"

namespace quoris::tools {

void judge_older_node(Client& server, const resp::Value& info, StatusFindings& report);
// Takes the replies of NODES FULL and CLUSTER PLAN.
void judge_older_cluster(const resp::Value& nodes, const resp::Value& plan, StatusFindings& report);

}  // namespace quoris::tools
