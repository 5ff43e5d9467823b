// What the scenarios with transactions across partitions share in their rows.
#pragma once

#include <memory>

#include "sim/scenarios/scenario.h"

namespace quoris::sim {

// Makes runs with a single partition rare.
void configure_transactions(SimRng& rng, SimOptions& options);

// Returns false if a setting makes the nodes split MSET, DEL and UNLINK.
[[nodiscard]] bool has_atomic_writes(const Scenario::Context& context);

// Returns the check that no node keeps a lock, a prepare record or a commit record in the end.
[[nodiscard]] std::unique_ptr<Scenario> make_leftover_check(const Scenario::Context& context);

}  // namespace quoris::sim
