// Healer: replaces dead and unfit members, and releases newcomers. README.md lists the rules.
//
// A vacated member counts as removed and never as given up (topology/departures.h), so a wrong
// guess costs only copying. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/control/leader/unfit_times.h"
#include "cluster/raft/configuration.h"
#include "cluster/topology/map_change.h"

namespace quoris::control {

class LeaderView;

// What the leader knows when it decides.
struct HealingFacts {
  const topology::ClusterMap& map;
  const raft::Configuration& configuration;
  const LeaderView& view;
  NodeNumber self{0};
  uint64_t now_us = 0;
};

class Healer {
 public:
  [[nodiscard]] std::vector<topology::MapChange> decide(const HealingFacts& facts);

  // A newcomer is about to replace a member. Balancing would fill it with the wrong partitions.
  [[nodiscard]] bool expects_replacement(const HealingFacts& facts) const;

  // Why a member is not vacated although it is due, or an empty string.
  [[nodiscard]] const std::string& obstacle() const { return vacate_obstacle_; }

  // Returns, once, the risk that was accepted for a waiting newcomer.
  [[nodiscard]] std::string take_warning();

 private:
  [[nodiscard]] std::vector<NodeNumber> overdue_members(const HealingFacts& facts) const;
  [[nodiscard]] std::vector<topology::MapChange> review_unfit(
      const topology::ClusterMap& map) const;
  [[nodiscard]] std::vector<topology::MapChange> vacate_dead(const HealingFacts& facts);
  [[nodiscard]] std::vector<topology::MapChange> forget_vacated(const HealingFacts& facts);
  [[nodiscard]] std::vector<topology::MapChange> release_newcomers(const HealingFacts& facts);

  LogIndex tidied_{0};                 // the map version that has no obsolete records
  std::vector<NodeNumber> newcomers_;  // those that wait in that version
  LogIndex unreleased_{0};             // the version in which all of them await replicas
  uint64_t retry_us_ = 0;              // when an obstacle is checked again
  std::string vacate_obstacle_;
  std::string warning_;
  UnfitTimes unfit_;
  // Since when this leader has seen each vacated member down and without replicas.
  std::map<NodeNumber, uint64_t> empty_since_us_;
};

}  // namespace quoris::control
