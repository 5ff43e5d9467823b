#include "sim/search/seeded_fault_points.h"

#include <array>
#include <utility>

#include "sim/world.h"

namespace quoris::sim {

namespace {

constexpr uint64_t kEnabledPermille = 250;
constexpr std::array<uint64_t, 4> kFiringPermille = {10, 50, 250, 500};

}  // namespace

SeededFaultPoints::SeededFaultPoints(uint64_t seed, bool may_fire)
    : seed_(seed), may_fire_(may_fire), before_(std::exchange(installed, this)) {}

SeededFaultPoints::~SeededFaultPoints() { installed = before_; }

SeededFaultPoints::Point& SeededFaultPoints::point(std::string_view name) {
  const auto found = points_.find(name);
  if (found != points_.end()) return found->second;
  Point& made = points_.emplace(name, Point{.rng = World::rng_for(seed_, name)}).first->second;
  if (made.rng.chance(kEnabledPermille)) {
    made.permille = kFiringPermille[made.rng.below(kFiringPermille.size())];
  }
  return made;
}

bool SeededFaultPoints::is_enabled(std::string_view name) {
  return may_fire_ && point(name).permille > 0;
}

bool SeededFaultPoints::fires(std::string_view name) {
  if (!may_fire_ || is_quiet_) return false;
  Point& asked = point(name);
  if (asked.permille == 0 || !asked.rng.chance(asked.permille)) return false;
  note_reached(name);
  return true;
}

}  // namespace quoris::sim
