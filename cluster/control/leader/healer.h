// Healer: replaces dead members, and decides when newcomers are ready. README.md lists the rules.
//
// A vacated member counts as removed and never as given up (topology/departures.h), so a wrong
// guess costs only copying. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/raft/configuration.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {
struct Plan;
}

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
  // How long a member must be down before a newcomer replaces it. Shorter: a restart during a join
  // copies data in vain. Longer: each step of a machine replacement takes longer.
  static constexpr uint64_t kReplaceAfterUs = 10'000'000;

  [[nodiscard]] std::vector<topology::MapChange> decide(const HealingFacts& facts);

  // Partitions differ in size, so the receivers' room is checked again before each batch of moves.
  [[nodiscard]] bool allows_moves(const HealingFacts& facts, const topology::Plan& batch);

  // Why a dead member keeps its replicas although it is due, or an empty string.
  [[nodiscard]] const std::string& obstacle() const {
    return vacate_obstacle_.empty() ? move_obstacle_ : vacate_obstacle_;
  }

  // Returns, once, the risk that was accepted for a waiting newcomer.
  [[nodiscard]] std::string take_warning();

 private:
  [[nodiscard]] std::vector<topology::MapChange> vacate_dead(const HealingFacts& facts);
  [[nodiscard]] std::vector<topology::MapChange> forget_vacated(const HealingFacts& facts);
  [[nodiscard]] std::vector<topology::MapChange> release_newcomers(const HealingFacts& facts);

  LogIndex tidied_{0};                 // the map version that has no obsolete records
  std::vector<NodeNumber> newcomers_;  // those that wait in that version
  LogIndex unreleased_{0};             // the version in which all of them await replicas
  uint64_t retry_us_ = 0;              // when an obstacle is checked again
  std::string vacate_obstacle_;
  std::string move_obstacle_;
  std::string warning_;
  // Since when this leader has seen each vacated member down and without replicas.
  std::map<NodeNumber, uint64_t> empty_since_us_;
};

}  // namespace quoris::control
