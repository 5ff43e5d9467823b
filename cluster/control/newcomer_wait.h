// Keeps a new member unready until the cluster is whole, so that a platform that replaces machines
// does not stop the next one too early.
#pragma once

#include "cluster/control/context.h"

namespace quoris::control {

// Raises or clears the condition `newcomer-waiting`. Call it whenever the map changes.
void update_newcomer_wait(const Context& context);

}  // namespace quoris::control
