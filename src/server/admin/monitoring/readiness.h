// The answer to /health/ready: whether load balancers should send clients to this node, and whether
// a rolling update may take the next node away.
#pragma once

#include <string_view>

namespace quoris::server {

struct Modules;

// Returns the reason why the node is not ready, or nothing if it is.
[[nodiscard]] std::string_view why_not_ready(Modules& node);

}  // namespace quoris::server
