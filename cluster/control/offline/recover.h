// Recovery of a cluster whose majority is gone for good: one survivor's data directory becomes a
// cluster of its own (`quoris recover --new-cluster DIR`).
//
// The survivor treats its whole Raft log as committed, although the old cluster may have committed
// more or less. It becomes the only voter and the only replica, and all other members depart. The
// new cluster has a new id, so the old members can rejoin only with empty directories.
//
// quoris.cluster is written before Raft's files, so a half-recovered directory cannot vote in the
// old cluster. Running the recovery again completes it. Blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "base/env.h"
#include "base/key_layout.h"

namespace quoris::control {

// The replicas without which a recovery is refused, before it changes any file.
enum class RequiredReplicas : uint8_t { none, any, all };

// Says what is lost, and what was done; `print` gets lines, without their end.
// Errors: already_exists if a node runs in the directory; not_found if it holds no member of a
// cluster, or too few replicas; corrupt, unsupported, those of the disk.
// `is_sharded`: the node's data has several partitions, even if its Raft log has lost the split.
// `key_layout` is then the layout of that data.
[[nodiscard]] Status recover_as_new_cluster(Disk& disk, Rng& rng, const std::string& directory,
                                            const std::function<void(std::string_view)>& print,
                                            bool is_sharded = false,
                                            RequiredReplicas required = RequiredReplicas::any,
                                            const KeyLayout& key_layout = {});

}  // namespace quoris::control
