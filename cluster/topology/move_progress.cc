#include "cluster/topology/move_progress.h"

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "cluster/topology/operator_settings.h"

namespace quoris::topology {

namespace {

constexpr uint64_t kSecondUs = kUsPerSecond;
constexpr uint64_t kBetweenRoundsUs = 2 * kSecondUs;

// Fewer say more of takeovers than of copying.
constexpr uint64_t kKeysToTell = 100'000;

size_t count_new(const std::vector<NodeNumber>& before, const std::vector<NodeNumber>& after) {
  return static_cast<size_t>(
      std::ranges::count_if(after, [&before](NodeNumber node) { return !contains(before, node); }));
}

uint64_t divide_up(uint64_t what, uint64_t by) { return (what + by - 1) / by; }

}  // namespace

bool MoveStats::is_over() const {
  return left == 0 && std::ranges::all_of(
                          members, [](const MovingReplicas& copies) { return copies.left == 0; });
}

void MoveProgress::on_map(const ClusterMap& map, uint64_t now_us, uint64_t keys) {
  const bool is_moving = std::ranges::any_of(map.partitions, &Partition::is_moving);
  const bool was_moving = std::exchange(is_moving_, is_moving);
  const bool is_late = !was_moving && now_us >= moved_us_ + kBetweenRoundsUs;
  if (is_late || before_.size() != map.partitions.size()) {
    before_.clear();
    made_ = 0;
    if (!is_moving) return;
    for (const Partition& partition : map.partitions) before_.push_back(partition.replicas);
    began_us_ = now_us;
  }
  if (is_moving || was_moving) moved_us_ = now_us;
  size_t made = 0;
  for (size_t i = 0; i < before_.size(); ++i) {
    made += count_new(before_[i], map.partitions[i].replicas);
  }
  if (made <= made_) return;
  made_ = made;
  if (made * keys < kKeysToTell || now_us == began_us_) return;
  keys_per_second_ = std::max<uint64_t>(made * keys * kSecondUs / (now_us - began_us_), 1);
}

MoveStats MoveProgress::figures(const ClusterMap& map, const Plan& plan, uint64_t keys) const {
  return compare(before_, map, plan, keys);
}

MoveStats MoveProgress::forecast(const ClusterMap& map, const Plan& plan, uint64_t keys) const {
  return compare({}, map, plan, keys);
}

MoveStats MoveProgress::compare(const Table& before, const ClusterMap& map, const Plan& plan,
                                uint64_t keys) const {
  Table after;
  for (const Partition& partition : map.partitions) after.push_back(partition.settled());
  for (const PlaceStep& move : plan.moves) after[raw(move.partition)] = move.replicas;
  MoveStats figures{.is_paused = are_moves_paused(map)};
  figures.members.resize(map.members.size());
  for (size_t i = 0; i < after.size(); ++i) {
    const std::vector<NodeNumber>& now = map.partitions[i].replicas;
    const std::vector<NodeNumber>& then = before.size() == after.size() ? before[i] : now;
    figures.done += count_new(then, now);
    figures.left += count_new(now, after[i]);
    for (size_t member = 0; member < map.members.size(); ++member) {
      const NodeNumber number = map.members[member].number;
      const bool was_here = contains(then, number);
      const bool is_here = contains(now, number);
      const bool departs = map.members[member].departs;
      MovingReplicas& copies = figures.members[member];
      copies.done += (departs ? was_here && !is_here : is_here && !was_here) ? 1 : 0;
      copies.left += (departs ? is_here : !is_here && contains(after[i], number)) ? 1 : 0;
    }
  }
  if (figures.left > 0) {
    figures.seconds_left = std::max<uint64_t>(divide_up(figures.left * keys, keys_per_second_), 1);
  }
  if (const uint32_t rate = moves_per_second(map); rate > 0) {
    figures.seconds_left =
        std::max(figures.seconds_left, divide_up(plan.moves.size() + plan.moving, rate));
  }
  return figures;
}

}  // namespace quoris::topology
