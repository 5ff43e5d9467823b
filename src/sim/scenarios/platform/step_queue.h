// StepQueue: a sequence of actions and waits in simulated time.
//
// Steps that an action adds run before the steps that were queued behind that action.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <string>

#include "base/units.h"
#include "sim/env/event_queue.h"

namespace quoris::sim {

class StepQueue {
 public:
  // Returns what is still missing, or an empty string once the wait is over.
  using Obstacle = std::function<std::string()>;

  static constexpr uint64_t kWaitMaxUs = 90 * kUsPerSecond;

  explicit StepQueue(const EventQueue& events) : events_(events) {}

  void then(std::function<void()> action);
  void await(Obstacle obstacle);
  void sleep(uint64_t duration_us);

  // Runs steps until one has to wait. Returns its obstacle if it has waited for kWaitMaxUs.
  [[nodiscard]] std::string advance();

  [[nodiscard]] bool is_empty() const { return steps_.empty() && added_.empty(); }

 private:
  const EventQueue& events_;
  std::list<Obstacle> steps_;
  std::list<Obstacle> added_;
  uint64_t step_began_us_ = 0;
};

}  // namespace quoris::sim
