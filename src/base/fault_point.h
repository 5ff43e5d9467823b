// Fault points: legal but rare choices inside the node, which the simulator makes frequent.
//
//   if (QUORIS_FAULT_POINT("data: an acknowledgement is delayed")) return try_again_next_turn();
//   QUORIS_REACHED("data: a takeover begins before the last one has ended");
//   if (queue.size() >= QUORIS_LIMIT("data: a tiny queue", kQueueMax, 4)) return refuse();
//
// The node must be correct whichever way a fault point goes; a wrong choice is a planted bug
// (planted.h). QUORIS_REACHED only counts, so that a run can report the rare branches it reached.
// Outside the simulator no FaultPoints is installed, and each macro costs one load and one
// predictable branch. The idea is FoundationDB's BUGGIFY.
#pragma once

#include <string_view>

namespace quoris {

// Names are string literals of the form "<module>: <what happens>".
class FaultPoints {
 public:
  FaultPoints(const FaultPoints&) = delete;
  FaultPoints& operator=(const FaultPoints&) = delete;
  virtual ~FaultPoints() = default;

  // Returns true if the caller is to make the rare choice this time.
  [[nodiscard]] virtual bool fires(std::string_view name) = 0;

  // Returns true if a limit is to be tiny. The answer is the same for the whole run.
  [[nodiscard]] virtual bool is_enabled(std::string_view name) = 0;

  virtual void note_reached(std::string_view name) = 0;

  // A QUORIS_INVARIANT (invariant.h) does not hold.
  virtual void note_broken(std::string_view condition, std::string_view file, int line) = 0;

  // Null outside the simulator.
  static inline FaultPoints* installed = nullptr;

 protected:
  FaultPoints() = default;
};

}  // namespace quoris

#define QUORIS_FAULT_POINT(name)                                           \
  (__builtin_expect(::quoris::FaultPoints::installed != nullptr, false) && \
   ::quoris::FaultPoints::installed->fires(name))

#define QUORIS_LIMIT(name, usual, tiny)                                    \
  (__builtin_expect(::quoris::FaultPoints::installed != nullptr, false) && \
           ::quoris::FaultPoints::installed->is_enabled(name)              \
       ? (tiny)                                                            \
       : (usual))

#define QUORIS_REACHED(name)                                            \
  (__builtin_expect(::quoris::FaultPoints::installed != nullptr, false) \
       ? ::quoris::FaultPoints::installed->note_reached(name)           \
       : static_cast<void>(0))
