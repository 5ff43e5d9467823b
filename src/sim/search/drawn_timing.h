// The durations of member::Timing as a dimension of the search.
#pragma once

#include <cstdint>

#include "sim/simulation.h"

namespace quoris::sim {

// Draws the request timeout, and sets some durations to between half and twice their default. A
// value that would violate a relation between durations is skipped.
void draw_timing(SimRng& rng, SimOptions& options);

// Installs the drawn durations for its lifetime. REQUIRES: no node exists at either end of it.
class ScopedTiming {
 public:
  explicit ScopedTiming(const SimOptions& options);
  ScopedTiming(const ScopedTiming&) = delete;
  ScopedTiming& operator=(const ScopedTiming&) = delete;
  ~ScopedTiming();
};

}  // namespace quoris::sim
