// The rows of the FT commands.
#pragma once

#include <span>

#include "command/spec.h"

namespace quoris::search {

// The commands that change definitions. They need no Host, so tools can replay them.
[[nodiscard]] std::span<const command::CommandSpec> definition_rows();

[[nodiscard]] std::span<const command::CommandSpec> query_rows();

}  // namespace quoris::search
