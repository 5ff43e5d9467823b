// Swarm testing: the seed draws the whole configuration of a run.
//
// A run with a few kinds of fault at a high rate reaches states that a run with all kinds does not:
// the second fault lands inside the recovery from the first. Each dimension draws from a stream of
// its own, so fixing one of them by a flag leaves the others as they were.
// Sources: Groce et al., Swarm Testing (2012); TigerBeetle's VOPR.
#pragma once

#include <cstdint>
#include <string>

#include "sim/simulation.h"

namespace quoris::sim {

// The options of one run: `asked`, with everything that it leaves open drawn from the seed, and
// with what its scenarios need.
[[nodiscard]] SimOptions draw_options(const SimOptions& asked, uint64_t seed);

// For ScenarioRow::configure. Does nothing if the command line has fixed the faults.
void add_fault(SimOptions& options, FaultKind kind);

// The cluster is founded as the program does it: with its settings in the map, and forming at first
// (topology/formation.h). The search always does; other runs serve data from the first moment.
void found_as_shipped(SimOptions& options);

// Adds `strict-order no`, unless the run has a value for that setting.
void relax_order(SimOptions& options);

// Returns true if connections at QUORUM and above get strict order throughout the run.
[[nodiscard]] bool has_default_order(const SimOptions& options);

// The configuration of a run in one line.
[[nodiscard]] std::string describe_options(const SimOptions& drawn);

}  // namespace quoris::sim
