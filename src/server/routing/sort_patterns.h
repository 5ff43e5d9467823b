// SORT and SORT_RO read keys that no key spec can name: those that the patterns of BY and GET make
// of the sorted elements.
//
// Pure.
#pragma once

#include <span>
#include <string_view>

#include "cluster/topology/slot.h"
#include "command/table.h"

namespace quoris::server {

// All such keys are in this slot, whatever the elements are: each pattern has a hash tag of it
// before its first '*'. Also true of any other command. REQUIRES: the arity fits.
[[nodiscard]] bool patterns_stay_in(Slot slot, const command::Command& command,
                                    std::span<const std::string_view> arguments);

}  // namespace quoris::server
