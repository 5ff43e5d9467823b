// SORT and SORT_RO read keys that no key spec can name: their BY and GET patterns build key names
// from the sorted elements. Pure.
#pragma once

#include <span>
#include <string_view>

#include "cluster/topology/slot.h"
#include "command/table.h"

namespace quoris::server {

// Returns true if all keys that SORT's BY and GET patterns can name are in `slot`, by a hash tag
// before the first '*'. Returns true for other commands. REQUIRES: the arity is valid.
[[nodiscard]] bool patterns_stay_in(Slot slot, const command::Command& command,
                                    std::span<const std::string_view> arguments);

}  // namespace quoris::server
