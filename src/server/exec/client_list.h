// Lines of CLIENT LIST and INFO.
//
// Fields and their order are redis-server 7.0.15's, with lib-name and lib-ver behind them as in
// 7.2. Valkey's `capa` comes last, for connections that have declared a capability.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace quoris::server {

class Exec;
class Runtime;

class Session;

// What a line tells of the command that a connection runs or ran last.
struct RunningCommand {
  std::string_view command = "NULL";
  size_t argument_bytes = 0;
};

// Of one that isn't about to ask for its own line.
[[nodiscard]] RunningCommand running_command(const Session& session);

// The line of `session`, without a line end.
[[nodiscard]] std::string client_line(Runtime& runtime, Exec& exec, Session& session,
                                      const RunningCommand& running);

}  // namespace quoris::server
