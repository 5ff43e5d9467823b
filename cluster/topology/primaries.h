// Chooses primaries where that has to be decided now: its primary is down or gives it away, or a
// move ends.
//
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/index_state.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// Partitions whose primary can't be one (can_be_primary): down, stale, joining.
[[nodiscard]] std::vector<PartitionIndex> without_primary(const ClusterMap& map);

struct PrimaryChoice {
  PartitionIndex partition{0};
  std::vector<NodeNumber> synced;  // known to be so in the present epoch; may be empty
};

enum class Among : uint8_t {
  all,       // R and N: SetPrimaries
  replicas,  // R: CancelMoves
  future,    // N: SwitchMoves
};

// A step for each partition that has somebody to choose from. The present primary stays if it can.
// Else it is one that is synced rather than not, of R rather than of N, healthy rather than
// degraded, up rather than leaving, with the best state of its indexes, in the primary rack rather than outside, and of those left the
// one with the fewest primacies for its weight (the lower number if equal), the ones given here
// counted. Partitions that don't exist are left out.
[[nodiscard]] std::vector<PrimaryStep> choose_primaries(const ClusterMap& map, Among among,
                                                        std::span<const PrimaryChoice> choices,
                                                        const IndexStates& indexes = {});

// The same where `giver` is to lead none of these partitions any more, though it could: a step for
// each that has a synced copy on another node which is none of `unfit`.
[[nodiscard]] std::vector<PrimaryStep> choose_successors(const ClusterMap& map, NodeNumber giver,
                                                         std::span<const NodeNumber> unfit,
                                                         std::span<const PrimaryChoice> choices,
                                                         const IndexStates& indexes = {});

}  // namespace quoris::topology
