// Errors of a cluster in which a member may not know a data format yet. Redis does not have them.
#pragma once

#include <string_view>

namespace quoris::command::errors {

inline constexpr std::string_view kTypeNeedsUpgrade =
    "ERR this data type is not available until all nodes are upgraded to 0.3.0";

}  // namespace quoris::command::errors
