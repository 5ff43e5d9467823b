// The split: a growable cluster has one partition, which divides once into the cluster's capacity.
//
// This file reads the split's state from the map. split_policy.h says when a split is due and what
// it waits for, and split_changes.h applies its map changes. Pure.
// docs/internals/rebalancing.md, "The split".
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// Ordinals are persisted: append only.
enum class SplitPhase : uint8_t {
  none,       // no attempt is under way
  preparing,  // nodes build the new partitions' tables, and serve clients as usual
  holding,    // nodes start no data command, and finish the open ones
  sealed,     // the hold goes on, and the primary runs nothing in the partition's current epoch
};

// A node that joined while a member was down. The two count as one node.
struct Replacement {
  NodeNumber replaced{0};
  NodeNumber newcomer{0};

  static constexpr FieldList<&Replacement::replaced, &Replacement::newcomer> kFields{};
};

struct SplitState {
  SplitPhase phase = SplitPhase::none;
  LogIndex since{0};  // the map version at which the phase began, which identifies it
  Epoch epoch{0};     // the partition's epoch in this phase
  bool is_automatic = false;
  std::vector<NodeNumber> confirmed{};  // the members that have completed this phase; sorted
  uint32_t failures = 0;                // attempts that ended without a split
  uint32_t timeouts = 0;                // the failures for lack of progress
  std::string failure{};                // why the last one ended
  std::vector<Replacement> replacements{};

  [[nodiscard]] bool holds_commands() const { return phase >= SplitPhase::holding; }

  // How long the leader waits for the hold, and then for the seal. Starts at a second, and grows
  // after timeouts, so that a cluster with slow links or disks splits too.
  [[nodiscard]] uint64_t patience_us() const;

  static constexpr FieldList<&SplitState::phase, &SplitState::since, &SplitState::epoch,
                             &SplitState::is_automatic, &SplitState::confirmed,
                             &SplitState::failures, &SplitState::timeouts, &SplitState::failure,
                             &SplitState::replacements>
      kFields{};
};

// Returns the settings that make a new cluster of one partition growable.
[[nodiscard]] std::vector<Setting> growable_settings(uint32_t capacity);

// Returns the most partitions that the cluster can ever have, or 0 if it is not founded.
[[nodiscard]] uint32_t partition_capacity(const ClusterMap& map);

// The cluster was created with one partition and a larger capacity. Stays true after the split.
[[nodiscard]] bool is_growable(const ClusterMap& map);

// Both are false for a cluster that is not growable.
[[nodiscard]] bool is_unsplit(const ClusterMap& map);
[[nodiscard]] bool is_split(const ClusterMap& map);

// These decode a setting: call them once per map, not once per request.
[[nodiscard]] SplitState split_state(const ClusterMap& map);
[[nodiscard]] bool is_splitting(const ClusterMap& map);
// The partition's current epoch is sealed. An epoch is sealed from its beginning to its end.
[[nodiscard]] bool is_sealed(const ClusterMap& map);

// Returns the members whose confirmation the current phase lacks.
[[nodiscard]] std::vector<NodeNumber> unconfirmed_members(const ClusterMap& map);

// Returns the number of partitions for a message, such as "16" or "512 (1 until the split)".
[[nodiscard]] std::string describe_partition_count(const ClusterMap& map);

}  // namespace quoris::topology
