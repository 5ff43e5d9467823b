// AtomicLoop: runs the slices of a query that can't pause, as in MULTI or a script.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "search/engine.h"
#include "search/engine/errors.h"
#include "search/engine/part.h"

namespace quoris::search {

class AtomicLoop {
 public:
  // Calls `slice(Work&)`, which must breathe, until it returns `done`, `gone` or an error.
  template <class Slice>
  [[nodiscard]] Result<PartState> run(const Slice& slice) {
    for (;;) {
      Work work(kStepsPerMs);
      Result<PartState> state = slice(work);
      const Status charged = charge(work.spent() + 1);
      if (!state || *state == PartState::done || *state == PartState::gone) return state;
      if (charged) continue;
      if (*state != PartState::building) return charged.error();
      return Error{Errc::limit_exceeded, std::string(engine_errors::kBuilding)};
    }
  }

  // Fails once all work together exceeds the limit.
  [[nodiscard]] Status charge(size_t steps) {
    steps_ += steps;
    if (steps_ <= kAtomicStepsMax) return ok();
    return Error{Errc::limit_exceeded, std::string(engine_errors::kTooLongToBeAtomic)};
  }

 private:
  size_t steps_ = 0;
};

}  // namespace quoris::search
