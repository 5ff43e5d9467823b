// Fault points that lead requests into rare paths. None fires outside the simulator.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/fault_point.h"
#include "cluster/data/coordinator/lanes.h"

namespace quoris::data {

// Fault point: some writes time out at their coordinator while they still wait at the primary.
inline constexpr std::string_view kLateWritePoint = "data: a write outlasts its timeout";

// Fault point: drops the answers to some writes, as if the primary died. These are writes that
// overtook a refused one, and second runs of writes that had no effect when they ran in place.
inline constexpr std::string_view kLostAnswerPoint = "data: the answer behind a refusal is lost";

// Returns true if the fault point delays this write. Coordinator and primary decide alike.
[[nodiscard]] inline bool is_late_write(uint64_t id, bool is_read) {
  constexpr uint64_t kOneIn = 16;
  return FaultPoints::installed != nullptr && !is_read && id % kOneIn == 0 &&
         FaultPoints::installed->fires(kLateWritePoint);
}

// Returns true in every other period of 200 ms, in which the primary delays the chosen writes.
[[nodiscard]] inline bool holds_late_writes(uint64_t now_us) {
  constexpr uint64_t kPeriodUs = 200'000;
  return now_us / kPeriodUs % 2 == 0;
}

// How long the sequencer sets a chosen write aside after an abort, so that later requests pass it.
inline constexpr uint64_t kLateRerunUs = 600'000;

[[nodiscard]] inline bool is_answer_lost(const OpenRequest& request) {
  if (FaultPoints::installed == nullptr || request.command.is_read) {
    return false;
  }
  const bool has_overtaken = request.previous != nullptr && !request.previous->is_sent();
  const bool is_second_run = request.effect() == Effect::ran && request.next == nullptr;
  return (has_overtaken || is_second_run) && FaultPoints::installed->fires(kLostAnswerPoint);
}

}  // namespace quoris::data
