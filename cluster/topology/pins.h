// Pins: partitions that are kept on the sequencer's nodes, because transactions use values in them
// that are too large to fetch.
//
// The pins are one setting of the map. The sequencer adds and removes them
// (data/transactions/pin_keeper.h), and the planner carries out the valid ones by ordinary moves.
// Pure. docs/internals/transactions.md, "Pins".
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

struct StoredPin {
  PartitionIndex partition{0};
  std::vector<NodeNumber> replicas;

  static constexpr FieldList<&StoredPin::partition, &StoredPin::replicas> kFields{};
};

// The replicas that each pinned partition is to have.
using Pins = std::map<PartitionIndex, std::vector<NodeNumber>>;

// Returns the map's pins, except for those that conflict with a departure, the replication factor,
// or the spread over racks and hosts, and those that need a new replica on a node that is down.
[[nodiscard]] Pins valid_pins(const ClusterMap& map);

// Returns the setting's value, or nothing if there are no pins.
[[nodiscard]] std::optional<std::string> encode_pins(const Pins& pins);

// Returns a copy of the map that has these pins instead of its own.
[[nodiscard]] ClusterMap with_pins(ClusterMap map, const Pins& pins);

// Returns replicas for a valid pin that include the first of `wanted` and as many of the others as
// possible, or nothing if there are none. REQUIRES: `wanted` is a non-empty list of members.
[[nodiscard]] std::optional<std::vector<NodeNumber>> choose_pinned_replicas(
    const ClusterMap& map, PartitionIndex partition, const std::vector<NodeNumber>& wanted);

}  // namespace quoris::topology
