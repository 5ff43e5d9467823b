// LeaderPolicy: decides what the leader proposes next, from the map, the members' health and Raft's
// configuration. README.md lists the rules.
//
// Pure. The caller must not ask again until its earlier proposals have been applied.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/control/health/peer_health.h"
#include "cluster/control/leader/healer.h"
#include "cluster/control/leader/move_guard.h"
#include "cluster/control/leader/move_rate.h"
#include "cluster/control/leader/split_driver.h"
#include "cluster/raft/configuration.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"
#include "cluster/topology/room_report.h"

namespace quoris::control {

// A member as the leader sees it.
struct MemberView {
  Liveness liveness = Liveness::alive;
  bool was_heard = false;  // since `boot` began
  BootNumber boot{0};
  Incarnation incarnation{0};
  uint32_t flags = 0;  // membership::Notes
  // The offset of the majority's clock, as the member has reported it since its last boot.
  std::optional<int64_t> clock_offset_us{};
  std::optional<int64_t> clock_to_leader_us{};  // as the leader has measured it
  std::optional<uint64_t> keys{};  // its recent key count, if reported since its last boot
  bool has_caught_up = false;      // its Raft answers, and its log is near the leader's end
  bool lacks_map = false;          // it has not acknowledged the log entry of the current map
  bool is_lease_over = false;
  uint64_t down_us = 0;      // for how long it has been down; 0 if it is not
  uint64_t alive_us = 0;     // the same for alive
  uint64_t silent_us = 0;    // the time since its last Raft message
  uint64_t unlinked_us = 0;  // for how long the leader has had no direct link to it
  LogIndex map_version{0};   // of the map with which it reported `flags`
  std::optional<membership::Load> load{};
  bool is_disk_low = false;
  bool has_unusable_disk = false;              // it is failing or full
  const topology::RoomReport* room = nullptr;  // valid during one decision

  // Returns true if the process that the map names is alive and has nearly all of the Raft log.
  [[nodiscard]] bool is_here(const topology::Member& member) const {
    return liveness == Liveness::alive && was_heard && boot == member.boot && has_caught_up;
  }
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
  // See Options::link_away_us. With 0, a missing link never causes a leadership transfer.
  uint64_t link_away_us = 0;
  bool delays_moves = false;  // HealthJudge::delays_rebalancing()
  uint64_t now_us = 0;
};

// What the leader remembers of its plans.
struct Planning {
  LogIndex planned{0};  // the version of the map for which there was nothing to plan
  LogIndex waited{0};   // the version whose remaining moves wait for the rate limit
  MoveRate rate;
  uint64_t next_us = 0;  // when to plan the next moves of partitions with data
};

// The clients' master, and when this leader first saw it in that role.
struct MasterTenure {
  NodeNumber node{0};
  uint64_t since_us = 0;
};

struct Orders {
  std::vector<topology::MapChange> changes;
  std::optional<raft::Change> configuration;
  std::vector<NodeNumber> withhold;  // the members that get no further lease
  bool hand_over = false;            // this node should transfer leadership
  bool lacks_link = false;           // a voter that reaches more members should lead
};

class LeaderPolicy {
 public:
  // REQUIRES: `self` is the leader.
  [[nodiscard]] Orders decide(const topology::ClusterMap& map,
                              const raft::Configuration& configuration, const LeaderView& view,
                              NodeNumber self, const LeaderLimits& limits);

  [[nodiscard]] Healer& healer() { return healer_; }

  [[nodiscard]] const MoveGuard& guard() const { return guard_; }

  // Called when the leader changes.
  void reset() { *this = {}; }

 private:
  Planning planning_;
  MasterTenure master_;
  SplitDriver split_;
  Healer healer_;
  MoveGuard guard_;
};

}  // namespace quoris::control
