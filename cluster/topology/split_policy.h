// When a growable cluster splits by itself, and what a split waits for.
//
// Applying a map change depends on these rules, so a later release must gate any change to them.
// For the same reason they don't consult the planner. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

[[nodiscard]] bool splits_automatically(const ClusterMap& map);

// Returns true if the map says `auto-split no`, rather than leaving the setting at its default.
[[nodiscard]] bool forbids_automatic_split(const ClusterMap& map);

// The cluster has outgrown its one partition, and auto-split is on: more members than replicas are
// up and staying, or a member serves clients by slot. No pending declaration says otherwise, and
// no vacated member is listed.
[[nodiscard]] bool is_split_due(const ClusterMap& map);

// Returns why a split can neither begin nor go on, or an empty string.
[[nodiscard]] std::string split_obstacle(const ClusterMap& map, bool is_automatic);

// A split is under way, or is due and has no obstacle.
[[nodiscard]] bool is_split_imminent(const ClusterMap& map);

// The split as commands, metrics and the log show it.
struct SplitStatus {
  // One of fixed, unsplit, due, preparing, holding, sealed and split.
  std::string_view state;
  // What the split waits for, or why a cluster with spare nodes does not split. May be empty.
  std::string detail{};

  bool operator==(const SplitStatus&) const = default;
};

[[nodiscard]] SplitStatus split_status(const ClusterMap& map);

struct SplitEvent {
  std::string text;
  bool is_failure = false;
};

// Describes what has happened to the split between two maps, for the log and the console.
[[nodiscard]] std::vector<SplitEvent> split_events(const ClusterMap& before,
                                                   const ClusterMap& after);

}  // namespace quoris::topology
