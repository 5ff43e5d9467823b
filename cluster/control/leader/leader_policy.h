// What a settled leader has to do next: a pure look at the map, at what gossip says of its members,
// and at Raft's configuration.
//
//  - Members: who has caught up with the map is up; who is not there any more is down, who can't
//    be trusted with a stamp or a disk is stale - both only after the last lease has run out, so
//    nothing more is granted meanwhile (withhold). Whose clock nobody knows yet stays what it is.
//    Where data is shared, who loads its data for long is stale as well.
//  - Raft: every member is a learner or a voter; voters.h chooses the voters, one change at a
//    time. A voter's place is never given up because it is down or its disk fails, only to
//    somebody else.
//  - Links: while a member answers others, but not the leader, another voter may be the better
//    leader. Until then that member gets leases and the map only through a relay.
//  - Partitions: who is without a primary gets one; the planner's next steps. Where data is shared
//    they move through joint epochs, some at a time, or all while there are no keys; else they hold
//    nothing that others would have to fetch, and are placed at once. While moves are paused those
//    under way are taken back. Once all is where it should be, previous settings are deleted.
//  - The split (split_driver.h).
//  - The client master (topology/client_master.h): a successor is recorded in the map.
//
// Pure: the same view gives the same orders. Orders that were given are not given again before what
// was proposed is applied; that is the caller's duty.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/control/leader/move_rate.h"
#include "cluster/control/leader/split_driver.h"
#include "cluster/membership/gossip.h"
#include "cluster/raft/configuration.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::control {

// A member as the leader sees it.
struct MemberView {
  membership::Health health = membership::Health::alive;
  bool was_heard = false;  // in the life that `boot` says
  BootNumber boot{0};
  Incarnation incarnation{0};
  uint32_t flags = 0;  // membership::Notes
  // How far the clock of a majority is from its own, as the member says. Nothing: it doesn't know,
  // in this life.
  std::optional<int64_t> clock_offset_us{};
  std::optional<int64_t> clock_to_leader_us{};  // as the leader has measured it
  std::optional<uint64_t> keys{};  // that it holds, not long ago. Nothing: not known in this life
  bool has_caught_up = false;      // its Raft answers, and its log is near the leader's end
  bool lacks_map = false;          // it has not acknowledged the log entry of the current map
  bool is_lease_over = false;
  uint64_t down_us = 0;      // since when gossip takes it for down; 0: it doesn't
  uint64_t alive_us = 0;     // the same for alive
  uint64_t silent_us = 0;    // since when its Raft has not been heard
  uint64_t unlinked_us = 0;  // for how long the leader has had no direct link to it
};

class LeaderView {
 public:
  virtual ~LeaderView() = default;
  [[nodiscard]] virtual MemberView look(NodeNumber node) const = 0;
};

struct LeaderLimits {
  int64_t clock_limit_us = 0;
  uint64_t voter_away_us = 0;
  size_t moves_at_once = 0;  // of partitions with data
  uint64_t between_plans_us = 0;
  // A member that others hear, and the leader hasn't heard for so long, lacks a link with it. 0:
  // nobody is to lead in the place of this node for that.
  uint64_t link_away_us = 0;
  uint64_t now_us = 0;
};

// What the leader remembers of its plans.
struct Planning {
  LogIndex planned{0};  // the version of the map for which there was nothing to plan
  LogIndex waited{0};   // ... for which there was nothing but moves that the rate holds up
  MoveRate rate;
  uint64_t next_us = 0;  // moves of partitions with data are planned again
};

struct Orders {
  std::vector<topology::MapChange> changes;
  std::optional<raft::Change> configuration;
  std::vector<NodeNumber> withhold;  // leases; of all others they may be granted
  bool hand_over = false;            // this node is not to lead any more
  bool lacks_link = false;           // a voter that reaches more members should lead
};

class LeaderPolicy {
 public:
  // `self` leads.
  [[nodiscard]] Orders decide(const topology::ClusterMap& map,
                              const raft::Configuration& configuration, const LeaderView& view,
                              NodeNumber self, const LeaderLimits& limits);

  // Leadership begins.
  void reset() { *this = {}; }

 private:
  Planning planning_;
  SplitDriver split_;
};

}  // namespace quoris::control
