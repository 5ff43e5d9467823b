// FaultDriver: wall clocks that jump, and clocks that drift.
#include <fmt/format.h>

#include <algorithm>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/faults/fault_driver.h"

namespace quoris::sim {

namespace {

// Three of four jumps are by seconds to a day; the others are small enough to be slewed to.
int64_t draw_jump_us(SimRng& rng) {
  const uint64_t bits = rng.chance(750) ? rng.between(21, 36) : rng.between(8, 17);
  const auto size_us =
      static_cast<int64_t>(rng.between(uint64_t{1} << (bits - 1), uint64_t{1} << bits));
  return rng.chance(500) ? size_us : -size_us;
}

}  // namespace

void FaultDriver::begin_on_clock(const Planned& planned) {
  if (planned.kind == FaultKind::clock_jump) return jump_clocks(planned);
  Machine& machine = world_.machine(planned.node);
  const int64_t ppm = static_cast<int64_t>(planned.strength % 1'001) - 500;
  const bool is_slew = planned.strength % 2 == 1;
  is_slew ? machine.clock().set_slew_ppm(ppm) : machine.clock().set_drift_ppm(ppm);
  tell(planned, true, fmt::format("{} us in a second{}", ppm, is_slew ? ", slewed" : ""));
  end_later(planned, [&machine] { machine.clock().set_drift_ppm(0); });
}

// One clock is wrong for a while, and its node may start with it; now and then all clocks are.
void FaultDriver::jump_clocks(const Planned& planned) {
  SimRng rng = World::rng_for(planned.strength, "clock jump");
  const int64_t by_us = draw_jump_us(rng);
  const bool is_all = world_.is_cluster() && rng.chance(20);
  const auto jump = [this, is_all, node = planned.node](int64_t us) {
    for (size_t i = 0; i < world_.nodes(); ++i) {
      if (is_all || i == node) world_.machine(i).clock().jump_wall_us(us);
    }
  };
  jump(by_us);
  tell(planned, true, fmt::format("by {} ms{}", by_us / int64_t{kUsPerMs}, is_all ? ", all" : ""));
  const uint64_t ends_us = std::min(world_.now_us() + planned.lasts_us, until_us_);
  // A wrong clock disturbs nobody, unless nodes that start may find no majority for their time.
  if (world_.is_cluster() && !most_clocks_are_right(world_)) {
    disturb(planned.node, world_.now_us(), ends_us);
  }
  // Before quiet(), which would correct the clocks of deployed machines a second time.
  world_.queue().schedule_at(std::min(ends_us, until_us_ - 1), [this, planned, jump, by_us] {
    jump(-by_us);
    tell(planned, false);
  });
  if (world_.is_cluster() && rng.chance(300)) {
    down_us_[planned.node] = rng.below(planned.lasts_us / 2 + 1);
    world_.machine(planned.node).kill();
  }
}

}  // namespace quoris::sim
