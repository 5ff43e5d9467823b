// The answers to the health checks. Each is a reason, or empty for yes.
#pragma once

#include <string>

namespace quoris::server {

struct MonitoringParts;

// Whether load balancers should send clients to this node, and whether a rolling update may take
// the next node away.
[[nodiscard]] std::string why_not_ready(MonitoringParts& node);

// Returns true if a node that is not ready will still answer its clients, or dismiss them itself. A
// load balancer that closed their connections would make them resend commands that run.
[[nodiscard]] bool keeps_its_clients(MonitoringParts& node);

// Whether the other members keep every majority without this node. A node without peers may stop.
[[nodiscard]] std::string why_not_ok_to_stop(MonitoringParts& node);

}  // namespace quoris::server
