#include "sim/scenarios/platform/step_queue.h"

#include <utility>

namespace quoris::sim {

void StepQueue::then(std::function<void()> action) {
  await([run = std::move(action)] {
    run();
    return std::string();
  });
}

void StepQueue::await(Obstacle obstacle) { added_.push_back(std::move(obstacle)); }

void StepQueue::sleep(uint64_t duration_us) {
  await([this, duration_us] {
    return events_.now_us() < step_began_us_ + duration_us ? "a pause goes on" : "";
  });
}

std::string StepQueue::advance() {
  while (!is_empty()) {
    steps_.splice(steps_.begin(), added_);
    const std::string obstacle = steps_.front()();
    if (!obstacle.empty()) return events_.now_us() < step_began_us_ + kWaitMaxUs ? "" : obstacle;
    steps_.pop_front();
    step_began_us_ = events_.now_us();
  }
  return {};
}

}  // namespace quoris::sim
