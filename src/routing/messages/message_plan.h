// The plan of a PUBLISH or SPUBLISH behind open writes. A subscriber that is told of a change must
// be able to read it, so the message waits. The connection's later data commands go on meanwhile.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "routing/plan.h"

namespace quoris::server {

class Backpressure;
class Exec;
class Session;

[[nodiscard]] std::unique_ptr<Plan> plan_message(Exec& exec, Backpressure& backpressure,
                                                 Session& session, const command::Command& command,
                                                 std::span<const std::string_view> arguments);

}  // namespace quoris::server
