// Logs who asked for each FLUSHALL and FLUSHDB.
//
// A client's flush is logged by the client's node, which alone knows the user, once the permissions
// are checked. A script's flush is logged by the node that runs the script.
#pragma once

#include <string_view>

#include "command/table.h"

namespace quoris::server {

class Caller;
class CommandReporter;
class Runtime;

[[nodiscard]] inline bool is_flush(const command::Command& command) {
  return command.spec->split == command::Split::all_partitions &&
         command.spec->name.starts_with("FLUSH");
}

// `how` completes "FLUSHALL ... by".
void log_flush(Runtime& runtime, CommandReporter& reporter, const Caller& caller,
               const command::Command& command, std::string_view how = "requested");

}  // namespace quoris::server
