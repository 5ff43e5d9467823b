// The preconditions of the Healer's steps. Pure.
#pragma once

#include <string>
#include <vector>

#include "cluster/control/leader/healer.h"

namespace quoris::control {

struct VacateCheck {
  std::string obstacle{};       // empty: the members may be vacated
  bool is_only_spread = false;  // the only obstacle is that a rack would gain a majority
};

// REQUIRES: `dead` is not empty. It may include live members that are unfit.
[[nodiscard]] VacateCheck check_vacating(const HealingFacts& facts,
                                         const std::vector<NodeNumber>& dead);

// Every partition has a majority that is up, and no takeover waits because of lost writes.
[[nodiscard]] bool has_all_majorities(const HealingFacts& facts);

// All replicas are in sync, the voters are complete, and all holders and voters have answered with
// the current map and are not stopping.
[[nodiscard]] bool is_cluster_whole(const HealingFacts& facts);

}  // namespace quoris::control
