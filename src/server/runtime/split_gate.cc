#include "server/runtime/split_gate.h"

#include "base/text.h"
#include "server/runtime/formation_gate.h"

namespace quoris::server {

// CONSISTENCY and TRACE count as a whole, because the command inside them cannot wait.
bool depends_on_partitions(const command::Command& command,
                           std::span<const std::string_view> arguments) {
  const command::CommandSpec& spec = *command.spec;
  if (spec.guard == command::Guard::debug) {
    return arguments.size() > 1 && equals_ignoring_case(arguments[1], "OBJECT");
  }
  return spec.handler != nullptr || spec.has(command::may_replicate) ||
         spec.has(command::runs_queue) || spec.has(command::watches) || spec.has(command::traces) ||
         runs_at_level(command, arguments);
}

}  // namespace quoris::server
