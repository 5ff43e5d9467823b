// What the scenarios with transactions across partitions share in their rows.
#pragma once

#include <cstdint>
#include <memory>

#include "sim/scenarios/scenario.h"

namespace quoris::sim {

// False: the search does not draw these scenarios, and they run with one partition by default.
constexpr bool kHasTransactionsAcrossPartitions = true;

[[nodiscard]] constexpr uint16_t transaction_permille(uint16_t permille) {
  return kHasTransactionsAcrossPartitions ? permille : 0;
}

// Makes runs with a single partition rare.
void configure_transactions(SimRng& rng, SimOptions& options);

// Returns the check that no node keeps a lock, a prepare record or a commit record in the end.
[[nodiscard]] std::unique_ptr<Scenario> make_leftover_check(const Scenario::Context& context);

}  // namespace quoris::sim
