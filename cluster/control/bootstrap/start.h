// The steps of a start that need the disk, libcrypto or randomness. Control::open() runs them
// around the start decision.
#pragma once

#include "cluster/control/bootstrap/start_decision.h"

namespace quoris::control {

// Changes nothing in the directory. Errors: corrupt, and those of the disk.
[[nodiscard]] Result<StoredNode> read_stored_node(Disk& disk, const Self& self);

// Fails if libcrypto refuses HMAC. Every other node would then take the secret for a wrong one.
[[nodiscard]] Status check_secret(std::string_view secret);

// Builds a new cluster's first map in `map`. Returns it as Raft's first snapshot.
[[nodiscard]] Result<raft::SnapshotPtr> bootstrap_cluster(const Self& self,
                                                          const StartConfig& config, Rng& rng,
                                                          topology::ClusterMap& map);

}  // namespace quoris::control
