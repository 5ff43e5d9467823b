// MoveWatch: how moves of partitions get on, and what is still to move, as this node sees it.
//
#pragma once

#include <cstdint>

#include "cluster/topology/move_progress.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct Modules;

class MoveWatch {
 public:
  // Both outlive this.
  MoveWatch(Modules& node, const member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Notes what a newer map says.
  void look();

  // All that is to be done by the map as it is.
  [[nodiscard]] const topology::Plan& plan();
  [[nodiscard]] topology::MoveFigures figures();

  // By a map that is not so (yet).
  [[nodiscard]] topology::MoveFigures forecast(const topology::ClusterMap& map,
                                               const topology::Plan& plan) const;

 private:
  [[nodiscard]] uint64_t keys_per_replica() const;

  Modules& node_;
  const member::Member& cluster_;
  topology::MoveProgress progress_;
  LogIndex seen_{0};
  topology::Plan plan_;  // of the map of `planned_`
  LogIndex planned_{0};
};

}  // namespace quoris::server
