#include "cluster/topology/node_numbers.h"

#include <algorithm>
#include <string>

#include "base/assert.h"
#include "cluster/topology/features.h"

namespace quoris::topology {

namespace {

void store_number_pool(ClusterMap& map, const NumberPool& pool) {
  map.put_setting(kNumberPoolSetting, encode_key_value(pool));
  map.next_number = kNumbersArePooled;
}

// The leader removes a former member's settings only while no partition moves.
void erase_member_settings(ClusterMap& map, NodeNumber number) {
  for (const MapKeyRow& row : map_key_rows()) {
    if (row.suffix != KeySuffix::node_erased) continue;
    const std::string name = std::string(row.name) + std::to_string(raw(number));
    const std::string previous = kBefore.of(name).name;
    std::erase_if(map.settings,
                  [&](const Setting& each) { return each.name == name || each.name == previous; });
  }
}

}  // namespace

NumberPool number_pool(const ClusterMap& map) {
  NumberPool pool;
  if (reuses_numbers(map) && map.has(kNumberPoolSetting)) {
    return map.get(kNumberPoolSetting).value_or(pool);
  }
  for (uint16_t i = raw(map.next_number); i <= kNodeNumberMax; ++i) {
    pool.free.push_back(NodeNumber{i});
  }
  return pool;
}

bool has_valid_number_pool(const ClusterMap& map) {
  if (!reuses_numbers(map)) return raw(map.next_number) <= kNodeNumberMax + 1;
  const NumberPool pool = number_pool(map);
  std::vector<NodeNumber> all = pool.free;
  all.insert(all.end(), pool.retired.begin(), pool.retired.end());
  for (const Member& member : map.members) all.push_back(member.number);
  std::ranges::sort(all);
  const auto is_in_range = [](NodeNumber node) {
    return node != kNoNode && raw(node) <= kNodeNumberMax;
  };
  const auto is_member = [&map](NodeNumber node) { return map.find(node) != nullptr; };
  return pool.retired_at != LogIndex{0} && pool.retired.empty() == pool.awaited.empty() &&
         is_node_set(all) && std::ranges::all_of(all, is_in_range) && is_node_set(pool.free) &&
         is_node_set(pool.awaited) && std::ranges::all_of(pool.awaited, is_member);
}

bool joins_later(const ClusterMap& map, NodeNumber number, BootNumber boot) {
  const NumberPool pool = number_pool(map);
  if (generation_of(boot) != pool.generation) return generation_of(boot) > pool.generation;
  return contains(pool.free, number);
}

bool is_retirement_due(const ClusterMap& map, size_t free_min) {
  if (!reuses_numbers(map)) {
    const size_t unused = size_t{kNodeNumberMax} + 1 - raw(map.next_number);
    if (unused >= free_min || map.settings.size() == kSettingsMax) return false;
  }
  const NumberPool pool = number_pool(map);
  return pool.retired.empty() && pool.free.size() < free_min &&
         pool.free.size() + map.members.size() < kNodeNumberMax &&
         supports(map, Feature::stored_number_reuse);
}

NodeNumber assign_number(ClusterMap& map) {
  NumberPool pool = number_pool(map);
  QUORIS_ASSERT(!pool.free.empty());
  const NodeNumber number = pool.free.front();
  if (!reuses_numbers(map)) {
    map.next_number = static_cast<NodeNumber>(raw(number) + 1);
    return number;
  }
  pool.free.erase(pool.free.begin());
  // The leader may still send this newcomer a snapshot from before the retirement.
  if (!pool.retired.empty()) {
    pool.awaited.insert(std::ranges::lower_bound(pool.awaited, number), number);
  }
  store_number_pool(map, pool);
  erase_member_settings(map, number);
  return number;
}

void retire_vacant_numbers(ClusterMap& map) {
  NumberPool pool = number_pool(map);
  QUORIS_ASSERT(pool.retired.empty());
  pool.retired_at = map.version;
  for (uint16_t i = 1; i <= kNodeNumberMax; ++i) {
    const NodeNumber number{i};
    if (contains(pool.free, number)) continue;
    (map.find(number) != nullptr ? pool.awaited : pool.retired).push_back(number);
  }
  store_number_pool(map, pool);
}

void stop_awaiting(ClusterMap& map, NodeNumber member) {
  NumberPool pool = number_pool(map);
  if (std::erase(pool.awaited, member) == 0) return;
  if (pool.awaited.empty()) {
    ++pool.generation;
    pool.free.insert(pool.free.end(), pool.retired.begin(), pool.retired.end());
    std::ranges::sort(pool.free);
    pool.retired.clear();
  }
  store_number_pool(map, pool);
}

}  // namespace quoris::topology
