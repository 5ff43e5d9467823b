// ClusterEvents: derives events from the differences between successive views of the cluster.
//
// The protocols report nothing to it, so it adds no messages and no work to them. A change that is
// undone between two views is not seen. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/member/status.h"
#include "server/stats/event_log.h"

namespace quoris::server {

// A site's source and followers, as one node sees them.
struct FollowingView {
  std::string self{};
  std::string source{};  // empty unless the site is a standby
  std::set<std::string> followers{};
  uint64_t full_syncs_served = 0;
  std::optional<uint64_t> full_syncs_received{};  // only while this node holds the link
};

class ClusterEvents {
 public:
  // Rebalancing goes in batches. It has ended when nothing has moved for this long.
  static constexpr int64_t kRebalancingGapMs = 3'000;

  // Adds what changed since the last call to `log`. The first call only sets the baseline.
  // REQUIRES: the view is that of a member.
  void observe(const member::ClusterView& view, int64_t now_ms, EventLog& log);

  // Also for a standalone node. The baseline is a site without a source or followers.
  void observe_following(FollowingView view, int64_t now_ms, EventLog& log);

  [[nodiscard]] bool has_baseline() const { return !members_.empty(); }

  // The version of the map that was observed last.
  [[nodiscard]] LogIndex map_version() const { return map_version_; }

 private:
  struct SeenMember {
    std::string name;
    member::DisplayState state = member::DisplayState::alive;
    BootNumber boot{0};
    LogIndex changed{0};                 // the version of the map that last changed the member
    std::optional<EventKind> role{};     // the event that leads to its role; none if sharded
    std::optional<EventKind> healing{};  // the same for its stage of healing
  };

  struct SeenPartition {
    topology::Primary primary;
    uint32_t replicas_hash = 0;
  };

  using SeenMembers = std::map<NodeNumber, SeenMember>;

  void compare_members(const SeenMembers& members, int64_t now_ms, EventLog& log) const;
  void compare_primaries(const topology::ClusterMap& map, const SeenMembers& members,
                         int64_t now_ms, EventLog& log) const;
  void compare_roles(const SeenMembers& members, int64_t now_ms, EventLog& log) const;
  // Returns how many partitions have other replicas than before.
  uint64_t remember_partitions(const topology::ClusterMap& map);
  void follow_split(const topology::ClusterMap& map, int64_t now_ms, EventLog& log);
  void follow_rebalancing(bool is_paused, uint64_t moved, int64_t now_ms, EventLog& log);

  LogIndex map_version_{0};
  SeenMembers members_;
  FollowingView following_;
  std::vector<SeenPartition> partitions_;
  NodeNumber leader_ = topology::kNoNode;  // the last one that was known
  bool is_moving_ = false;
  bool is_paused_ = false;
  bool is_splitting_ = false;
  uint32_t split_failures_ = 0;
  std::optional<int64_t> last_move_ms_;  // set while rebalancing goes on
  uint64_t moves_ = 0;                   // of the present rebalancing
};

}  // namespace quoris::server
