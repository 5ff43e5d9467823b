// The start decision: whether a node bootstraps a cluster, joins one or resumes as a member, given
// the contents of its data directory and its flags. Pure.
#pragma once

#include "cluster/control/context.h"
#include "cluster/control/start_config.h"
#include "cluster/raft/types.h"

namespace quoris::control {

// The contents of a data directory. All fields are empty for a new one.
struct StoredNode {
  NodeFile file{};
  raft::StoredState raft{};
  topology::ClusterMap map{};  // from Raft's snapshot

  [[nodiscard]] bool has_raft_state() const {
    return raft.snapshot != nullptr || !raft.entries.empty();
  }

  // A node without Raft state has promised nothing yet, so it joins (again) to receive the map.
  [[nodiscard]] bool is_member() const { return file.is_member() && has_raft_state(); }
};

struct StartDecision {
  enum class Kind : uint8_t { bootstrap, join, resume };

  Kind kind = Kind::join;
  Self self;  // with the flags applied and the next boot number
};

// `self` provides the directory, identity and version. `known_map` is the stored map, with the
// whole log applied if the node is a member.
// Errors: invalid_argument if `config` contradicts the directory; corrupt if the directory has
// another node's identity.
[[nodiscard]] Result<StartDecision> decide_start(Self self, const StoredNode& stored,
                                                 const topology::ClusterMap& known_map,
                                                 const StartConfig& config);

}  // namespace quoris::control
