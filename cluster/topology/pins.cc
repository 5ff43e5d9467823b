#include "cluster/topology/pins.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/features.h"

namespace quoris::topology {

namespace {

struct StoredPin {
  PartitionIndex partition{0};
  std::vector<NodeNumber> replicas;

  static constexpr FieldList<&StoredPin::partition, &StoredPin::replicas> kFields{};
};

// Returns true if `nodes` are on at least as many racks as `others`, and no rack has more of them
// than the fullest rack of `others`. The same must hold for hosts.
bool is_spread_as_well(const ClusterMap& map, const std::vector<NodeNumber>& nodes,
                       const std::vector<NodeNumber>& others) {
  if (QUORIS_PLANTED("pins: racks are ignored")) return true;
  const auto holds_for = [&](DomainKind kind) {
    const FailureDomains domains = failure_domains(map, kind);
    const auto measure = [&](const std::vector<NodeNumber>& replicas) {
      std::map<uint32_t, size_t> counts;
      size_t fullest = 0;
      for (const NodeNumber node : replicas) {
        const auto member = static_cast<size_t>(map.find(node) - map.members.data());
        fullest = std::max(fullest, ++counts[domains.of_member[member]]);
      }
      return std::pair(counts.size(), fullest);
    };
    const auto [own_domains, own_fullest] = measure(nodes);
    const auto [other_domains, other_fullest] = measure(others);
    return own_domains >= other_domains && own_fullest <= other_fullest;
  };
  return holds_for(DomainKind::rack) && holds_for(DomainKind::host);
}

bool is_valid_pin(const ClusterMap& map, const StoredPin& pin) {
  const Partition* const entry = map.find(pin.partition);
  if (entry == nullptr || !is_node_set(pin.replicas)) return false;
  const auto may_hold = [&](NodeNumber node) {
    const Member* const member = map.find(node);
    return member != nullptr && !member->departs &&
           (contains(entry->replicas, node) || can_take_data(*member));
  };
  if (pin.replicas.size() != map.replication_wanted) return false;
  if (!std::ranges::all_of(pin.replicas, may_hold)) return false;
  // Partition 0 is never pinned, so it shows what a new rack or host has made possible.
  return is_spread_as_well(map, pin.replicas, entry->replicas) &&
         (entry->is_moving() || is_spread_as_well(map, pin.replicas, map.partitions[0].replicas));
}

}  // namespace

Pins valid_pins(const ClusterMap& map) {
  const std::string* const value = map.find_setting(kPinsSetting);
  if (value == nullptr || !supports(map, Feature::partition_pins)) return {};
  const auto stored = decode_fields<std::vector<StoredPin>>(*value);
  if (!stored) return {};
  Pins pins;
  for (const StoredPin& pin : *stored) {
    if (is_valid_pin(map, pin)) pins.emplace(pin.partition, pin.replicas);
  }
  return pins;
}

std::optional<std::string> encode_pins(const Pins& pins) {
  if (pins.empty()) return std::nullopt;
  std::vector<StoredPin> stored;
  stored.reserve(pins.size());
  for (const auto& [partition, replicas] : pins) stored.push_back({partition, replicas});
  return encode_fields(stored);
}

std::optional<std::vector<NodeNumber>> choose_pinned_replicas(
    const ClusterMap& map, PartitionIndex partition, const std::vector<NodeNumber>& wanted) {
  const Partition& entry = *map.find(partition);
  const auto is_wanted = [&](NodeNumber node) { return std::ranges::count(wanted, node) > 0; };
  // A move cannot end while one of its nodes is down, so such nodes are replaced first.
  const auto keep_rank = [&](NodeNumber node) {
    return std::tuple(can_take_data(*map.find(node)), is_wanted(node), node == entry.primary.node,
                      node);
  };
  std::vector<NodeNumber> replicas = entry.settled();
  for (const NodeNumber newcomer : wanted) {
    if (contains(replicas, newcomer)) continue;
    std::vector<NodeNumber> candidates = replicas;
    std::ranges::sort(candidates, {}, keep_rank);
    for (const NodeNumber replaced : candidates) {
      if (is_wanted(replaced) && newcomer != wanted.front()) continue;
      std::vector<NodeNumber> changed = replicas;
      std::ranges::replace(changed, replaced, newcomer);
      std::ranges::sort(changed);
      if (!is_spread_as_well(map, changed, replicas)) continue;
      replicas = std::move(changed);
      break;
    }
  }
  if (!contains(replicas, wanted.front()) || !is_valid_pin(map, {partition, replicas})) {
    return std::nullopt;
  }
  return replicas;
}

}  // namespace quoris::topology
