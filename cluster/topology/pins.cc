#include "cluster/topology/pins.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/failure_domains.h"

namespace quoris::topology {

namespace {

// Compares sets of replicas by their spread over racks and hosts.
class SpreadOrder {
 public:
  explicit SpreadOrder(const ClusterMap& map)
      : map_(map),
        kinds_{failure_domains(map, DomainKind::rack), failure_domains(map, DomainKind::host)} {}

  // Returns true if `nodes` are in at least as many domains of each kind as `others`, and no domain
  // has more of them than the fullest domain of `others`.
  [[nodiscard]] bool is_as_good(const std::vector<NodeNumber>& nodes,
                                const std::vector<NodeNumber>& others) const {
    if (QUORIS_PLANTED("pins: racks are ignored")) return true;
    return std::ranges::all_of(kinds_, [&](const FailureDomains& domains) {
      const auto [own_domains, own_fullest] = measure(domains, nodes);
      const auto [other_domains, other_fullest] = measure(domains, others);
      return own_domains >= other_domains && own_fullest <= other_fullest;
    });
  }

 private:
  [[nodiscard]] std::pair<size_t, size_t> measure(const FailureDomains& domains,
                                                  const std::vector<NodeNumber>& nodes) const {
    std::map<uint32_t, size_t> counts;
    size_t fullest = 0;
    for (const NodeNumber node : nodes) {
      const auto member = static_cast<size_t>(map_.find(node) - map_.members.data());
      fullest = std::max(fullest, ++counts[domains.of_member[member]]);
    }
    return {counts.size(), fullest};
  }

  const ClusterMap& map_;
  std::array<FailureDomains, 2> kinds_;
};

bool is_valid_pin(const ClusterMap& map, const SpreadOrder& spread, const StoredPin& pin) {
  const Partition* const entry = map.find(pin.partition);
  if (entry == nullptr || !is_node_set(pin.replicas)) return false;
  const auto may_hold = [&](NodeNumber node) {
    const Member* const member = map.find(node);
    return member != nullptr && !member->departs && !is_excluded(map, node) &&
           (contains(entry->replicas, node) || (can_take_data(*member) && !is_closed(map, node)));
  };
  if (pin.replicas.size() != map.replication_wanted) return false;
  if (!std::ranges::all_of(pin.replicas, may_hold)) return false;
  // Partition 0 is never pinned, so it shows what a new rack or host has made possible.
  return spread.is_as_good(pin.replicas, entry->replicas) &&
         (entry->is_moving() || spread.is_as_good(pin.replicas, map.partitions[0].replicas));
}

}  // namespace

Pins valid_pins(const ClusterMap& map) {
  const std::optional<StoredPins> stored = map.get(kPinsSetting);
  if (!stored) return {};
  const SpreadOrder spread(map);
  Pins pins;
  for (const StoredPin& pin : *stored) {
    if (is_valid_pin(map, spread, pin)) pins.emplace(pin.partition, pin.replicas);
  }
  return pins;
}

std::optional<std::string> encode_pins(const Pins& pins) {
  if (pins.empty()) return std::nullopt;
  std::vector<StoredPin> stored;
  stored.reserve(pins.size());
  for (const auto& [partition, replicas] : pins) stored.push_back({partition, replicas});
  return encode_key_value(stored);
}

ClusterMap with_pins(ClusterMap map, const Pins& pins) {
  std::erase_if(map.settings, [](const Setting& setting) { return setting.name == kPinsSetting; });
  if (std::optional<std::string> value = encode_pins(pins)) {
    map.put_setting(kPinsSetting, *std::move(value));
  }
  return map;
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
  const SpreadOrder spread(map);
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
      if (!spread.is_as_good(changed, replicas)) continue;
      replicas = std::move(changed);
      break;
    }
  }
  if (!contains(replicas, wanted.front()) || !is_valid_pin(map, spread, {partition, replicas})) {
    return std::nullopt;
  }
  return replicas;
}

}  // namespace quoris::topology
