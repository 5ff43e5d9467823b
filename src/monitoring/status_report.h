// What STATUS answers: the node and its cluster as one JSON object, for pages and programs.
//
// Fields may be added. Whatever isn't known is null.
#pragma once

#include <string>

namespace quoris::server {

class Session;
struct MonitoringParts;

// As `asker` may see it: whoever may not run SLOWLOG GET sees no slow commands. Null: somebody who
// looks from outside, and may see all; the node stays as it was.
[[nodiscard]] std::string status_text(MonitoringParts& node, Session* requester);

}  // namespace quoris::server
