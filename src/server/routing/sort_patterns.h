// SORT and SORT_RO read keys that no key spec can name: their BY and GET patterns build key names
// from the sorted elements. Pure.
#pragma once

#include <span>
#include <string_view>

#include "cluster/topology/slot.h"
#include "command/table.h"

namespace quoris::server {

// Returns true if all such keys are in the slot: each pattern has a hash tag of that slot before
// its first '*'. Returns true for all other commands. REQUIRES: the arity fits.
[[nodiscard]] bool patterns_stay_in(Slot slot, const command::Command& command,
                                    std::span<const std::string_view> arguments);

}  // namespace quoris::server
