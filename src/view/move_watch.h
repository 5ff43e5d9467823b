// MoveWatch: tracks the progress of rebalancing, as this node sees it.
#pragma once

#include <cstdint>

#include "cluster/topology/move_progress.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

class MoveWatch {
 public:
  // `node` and `cluster` must outlive this object.
  MoveWatch(NodeView& node, const member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Updates the progress from a newer map.
  void refresh();

  // Returns the time since a member or a partition last changed in the map.
  [[nodiscard]] uint64_t unchanged_us() const;

  // Returns the complete plan for the current map.
  [[nodiscard]] const topology::Plan& plan();
  [[nodiscard]] topology::MoveStats stats();

  // Estimates the rebalancing for a hypothetical map.
  [[nodiscard]] topology::MoveStats forecast(const topology::ClusterMap& map,
                                             const topology::Plan& plan) const;

 private:
  [[nodiscard]] uint64_t keys_per_replica() const;

  NodeView& node_;
  const member::Member& cluster_;
  topology::MoveProgress progress_;
  LogIndex seen_{0};
  uint64_t layout_stamp_ = 0;
  uint64_t changed_us_ = 0;  // when `layout_stamp_` last changed
  topology::Plan plan_;      // cached for map version `planned_`
  LogIndex planned_{0};
};

}  // namespace quoris::server
