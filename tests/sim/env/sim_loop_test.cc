#include "sim/env/sim_loop.h"

#include <catch2/catch.hpp>
#include <functional>

#include "sim/env/sim_env.h"

namespace quoris::sim {
namespace {

TEST_CASE("sim loop: timers fire although every turn asks for the next one", "[sim]") {
  EventQueue queue;
  SimClock clock(queue);
  SimTimers timers(queue, clock);
  SimLoop loop(queue, clock);
  std::function<void()> work = [&] {
    clock.spend_us(1'000);
    loop.defer(work);
  };
  loop.defer(work);
  bool has_fired = false;
  static_cast<void>(timers.schedule(500, [&] { has_fired = true; }));
  queue.run_until(2 * SimLoop::kTimerDelayUsMax);
  CHECK(has_fired);
}

}  // namespace
}  // namespace quoris::sim
