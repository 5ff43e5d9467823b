// Gates that close the connection instead of replying. Each returns true if it has done so.
#pragma once

#include <string_view>

#include "base/text.h"
#include "command/table.h"
#include "server/connection/session.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

// Web pages make browsers send these to any port; a database must not act on what follows.
[[nodiscard]] inline bool closes_http_client(Runtime& runtime, Session& session,
                                             std::string_view name) {
  if (!equals_ignoring_case(name, "POST") && !equals_ignoring_case(name, "Host:")) return false;
  runtime.log().write(LogLevel::warning,
                      "closing client addr={}: it sent an HTTP request to the Redis port, "
                      "which may be a cross-protocol attack from a web page",
                      session.stream().peer_address());
  session.close_now();
  return true;
}

// Other commands could write into a follower's stream, or change the user that it depends on.
[[nodiscard]] inline bool closes_follower(Runtime& runtime, Session& session,
                                          const command::Command* command) {
  const std::string_view name = command != nullptr ? command->spec->name : "";
  if (name == "REPLCONF" || name == "PING") return false;
  runtime.log().write(LogLevel::warning, "closing follower {}: it may send only REPLCONF and PING",
                      session.address());
  session.close_now();
  return true;
}

}  // namespace quoris::server
