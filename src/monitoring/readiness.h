// The answers to the health checks. Each is a reason, or empty for yes.
#pragma once

#include <string>

namespace quoris::server {

struct Modules;

// Whether the node can serve again without a restart.
[[nodiscard]] std::string why_not_live(Modules& node);

// Whether load balancers should send clients to this node, and whether a rolling update may take
// the next node away.
[[nodiscard]] std::string why_not_ready(Modules& node);

// Whether the other members keep every majority without this node. A node without peers may stop.
[[nodiscard]] std::string why_not_ok_to_stop(Modules& node);

}  // namespace quoris::server
