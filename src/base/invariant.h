// QUORIS_INVARIANT: an assertion about the state of a protocol.
//
// In a real node it is QUORIS_ASSERT. The simulator turns a broken one into a complaint with a time
// and a seed, and goes on. While a test has a bug planted, it leaves the finding to that test.
//
// QUORIS_PEER_INVARIANT is about a message: it holds if the sender is correct. Only the simulator
// checks it. A real node must not abort on what a peer sends.
#pragma once

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris {

[[gnu::cold]] inline void invariant_failed(const char* condition, const char* file, int line) {
  if (FaultPoints::installed != nullptr) {
    return FaultPoints::installed->note_broken(condition, file, line);
  }
  if (QUORIS_PLANTED("") || !kHasPlantedBugs) assert_failed(condition, file, line);
}

}  // namespace quoris

#define QUORIS_INVARIANT(condition)                  \
  (__builtin_expect(static_cast<bool>(condition), 1) \
       ? static_cast<void>(0)                        \
       : ::quoris::invariant_failed(#condition, __FILE__, __LINE__))

#define QUORIS_PEER_INVARIANT(condition)                                                \
  (__builtin_expect(::quoris::FaultPoints::installed != nullptr, false) && !(condition) \
       ? ::quoris::invariant_failed(#condition, __FILE__, __LINE__)                     \
       : static_cast<void>(0))
