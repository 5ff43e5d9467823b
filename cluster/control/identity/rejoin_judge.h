// The members' side of a rejoin: decides whether the cluster can do without a member's files. Pure.
#pragma once

#include "cluster/control/local_status.h"
#include "cluster/control/messages.h"

namespace quoris::control {

// The answer of a member that has loaded its data, but has no leader. Receivers compare this text.
inline constexpr const char* kNoMajorityObstacle = "the other nodes have no majority";

// The state of the member that is asked.
struct RejoinWitness {
  NodeNumber number{0};
  NodeNumber leader{0};
  bool has_lease = false;
  Behind behind{};
  uint64_t down_us = 0;  // for how long it has seen the asking node's member down
  bool is_loading = false;
};

struct RejoinVerdict {
  RejoinAnswer answer{};
  std::optional<topology::MapChange> change{};  // for the witness to propose
};

[[nodiscard]] RejoinVerdict judge_rejoin(const topology::ClusterMap& map,
                                         const RejoinWitness& witness, const RejoinQuery& query);

}  // namespace quoris::control
