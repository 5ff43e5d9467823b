// The table of all commands, by which settings and ACL rules are parsed without a node.
#pragma once

#include "command/table.h"

namespace quoris::server {

// Defined in admin/rows/rows.cc, because the rows name the handlers of all modules.
[[nodiscard]] const command::CommandTable& command_table();

}  // namespace quoris::server
