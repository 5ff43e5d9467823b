// MoveProgress: how many copies have moved and have yet to, and how long that takes.
//
// Each node keeps one of its own by the maps that it sees; so a change of leaders forgets nothing.
// A round of moves begins when one does and none did for two seconds; what was done counts from
// there. The pace is that of the last round with enough keys to tell; before there was one, it is
// a guess (kKeysPerSecond). Pure: time comes in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/planner.h"

namespace quoris::topology {

// Of one member: copies that it gets, or, where it is to go, gives away.
struct MovingReplicas {
  size_t done = 0;
  size_t left = 0;
};

struct MoveStats {
  bool is_paused = false;
  size_t done = 0;  // copies that were made in this round of moves
  size_t left = 0;  // ... that have yet to be
  uint64_t seconds_left = 0;
  std::vector<MovingReplicas> members{};  // of the map's, in their order

  // No copy is to be made or given away.
  [[nodiscard]] bool is_over() const;
};

class MoveProgress {
 public:
  // Keys that a cluster copies in a second, if nothing better is known.
  static constexpr uint64_t kKeysPerSecond = 100'000;

  // Called for each newer map. `keys`: of a copy of one partition, on average.
  void on_map(const ClusterMap& map, uint64_t now_us, uint64_t keys);

  // `plan`: all of it, made of this map.
  [[nodiscard]] MoveStats figures(const ClusterMap& map, const Plan& plan, uint64_t keys) const;

  // The same for a map that is not so (yet): nothing of it was done.
  [[nodiscard]] MoveStats forecast(const ClusterMap& map, const Plan& plan, uint64_t keys) const;

 private:
  using Table = std::vector<std::vector<NodeNumber>>;  // nodes of each partition

  [[nodiscard]] MoveStats compare(const Table& before, const ClusterMap& map, const Plan& plan,
                                  uint64_t keys) const;

  Table before_;  // R when the round began; empty: there was none
  uint64_t began_us_ = 0;
  uint64_t moved_us_ = 0;  // when something was seen to move last
  bool is_moving_ = false;
  size_t made_ = 0;  // copies in this round
  uint64_t keys_per_second_ = kKeysPerSecond;
};

}  // namespace quoris::topology
