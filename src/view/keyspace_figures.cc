#include "view/keyspace_figures.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "store/link_marker_key.h"
#include "view/memory_figures.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

int64_t mean_ttl_ms(const store::Keyspace& keyspace, int64_t now_ms) {
  return std::max(keyspace.mean_expire_at_ms(), now_ms) - now_ms;
}

}  // namespace

std::vector<KeyCounts> key_counts(NodeView& node, PartitionIndex partition) {
  const store::PartitionLayout layout = node.runtime.layout();
  store::Store& store = node.storage.store();
  std::vector<KeyCounts> counts;
  const uint16_t databases = store.has_created_on_demand() ? layout.databases() : uint16_t{1};
  for (uint16_t number = 0; number < databases; ++number) {
    store::Keyspace* const keyspace = store.find(layout.keyspace(partition, DbIndex{number}));
    if (keyspace == nullptr || keyspace->size() == 0) continue;
    const size_t markers = store::link_markers_in(*keyspace);
    if (keyspace->size() == markers) continue;
    counts.push_back({.database = number,
                      .keys = keyspace->size() - markers,
                      .expiring = keyspace->expiring() - markers,
                      .mean_expire_at_ms = keyspace->mean_expire_at_ms()});
  }
  return counts;
}

std::vector<ShownDatabase> sum_by_database(std::span<const KeyCounts> counts, int64_t now_ms) {
  std::map<uint16_t, std::pair<KeyspaceTotals, double>> sums;  // with the sum of the lifetimes
  for (const KeyCounts& part : counts) {
    auto& [totals, ttl_ms] = sums[part.database];
    totals.keys += part.keys;
    totals.expiring += part.expiring;
    ttl_ms += static_cast<double>(part.expiring) *
              (static_cast<double>(part.mean_expire_at_ms) - static_cast<double>(now_ms));
  }
  std::vector<ShownDatabase> shown;
  for (auto& [number, sum] : sums) {
    auto& [totals, ttl_ms] = sum;
    if (totals.expiring > 0 && ttl_ms > 0) {
      totals.mean_ttl_ms = static_cast<int64_t>(ttl_ms / static_cast<double>(totals.expiring));
    }
    shown.push_back({.number = number, .totals = totals});
  }
  return shown;
}

uint64_t expired_backlog(NodeView& node) {
  store::Store& store = node.storage.store();
  uint64_t keys = 0;
  for (const DbIndex db : store.created()) {
    keys += store.db(db).expired_backlog(node.runtime.now_ms());
  }
  return keys;
}

double expired_percent(NodeView& node) {
  store::Store& store = node.storage.store();
  uint64_t expiring = 0;
  for (const DbIndex db : store.created()) expiring += store.db(db).expiring();
  // The backlog is an estimate.
  return std::min(100 * ratio(expired_backlog(node), expiring), 100.0);
}

uint64_t held_keys(NodeView& node) {
  uint64_t keys = 0;
  for (const DbIndex db : node.storage.store().created()) {
    if (!node.storage.holds_client_keys(db)) continue;
    store::Keyspace& keyspace = node.storage.store().db(db);
    keys += keyspace.size() - store::link_markers_in(keyspace);
  }
  return keys;
}

std::vector<ShownDatabase> shown_databases(NodeView& node) {
  if (node.shared_data != nullptr) {
    std::vector<KeyCounts> led;
    for (uint16_t partition = 0; partition < node.runtime.partitions(); ++partition) {
      if (!node.storage.owns(DbIndex{partition})) continue;
      std::ranges::copy(key_counts(node, PartitionIndex{partition}), std::back_inserter(led));
    }
    return sum_by_database(led, node.runtime.now_ms());
  }
  std::vector<ShownDatabase> shown;
  for (const DbIndex db : node.storage.store().created()) {
    const store::Keyspace& keyspace = node.storage.store().db(db);
    if (keyspace.size() == 0 || db == store::kStandaloneJournalDb) continue;
    shown.push_back({.number = raw(db),
                     .totals = {.keys = keyspace.size(),
                                .expiring = keyspace.expiring(),
                                .mean_ttl_ms = mean_ttl_ms(keyspace, node.runtime.now_ms())}});
  }
  return shown;
}

}  // namespace quoris::server
