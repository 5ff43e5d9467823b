// The verdict of `quoris status` on a Redis server, which reports no conditions.
#pragma once

#include "tools/status/findings.h"

namespace quoris::tools {

void judge_redis(Client& server, const resp::Value& info, StatusFindings& report);

}  // namespace quoris::tools
