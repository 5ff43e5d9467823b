#include "server/admin/monitoring/keyspace_figures.h"

#include <algorithm>

#include "server/admin/modules.h"
#include "server/admin/monitoring/memory_figures.h"
#include "store/link_marker_key.h"

namespace quoris::server {
namespace {

// Entries looked at for the mean TTL: some ten microseconds, and an error of a few percent.
constexpr size_t kSample = 500;
constexpr size_t kSampleStep = 50;

// Totals of database `number` in the partitions that this node leads.
KeyspaceTotals led_keys(Modules& node, DbIndex number) {
  const store::PartitionLayout layout = node.runtime.layout();
  KeyspaceTotals totals;
  double expire_at_ms = 0;
  for (uint16_t partition = 0; partition < layout.partitions(); ++partition) {
    const DbIndex db = layout.keyspace(PartitionIndex{partition}, number);
    store::Keyspace* const keyspace = node.storage.store().find(db);
    if (keyspace == nullptr || keyspace->size() == 0 || !node.storage.owns(db)) continue;
    const size_t markers = store::link_markers_in(*keyspace);
    totals.keys += keyspace->size() - markers;
    totals.expiring += keyspace->expiring() - markers;
    expire_at_ms += static_cast<double>(keyspace->expiring()) *
                    static_cast<double>(keyspace->mean_expire_at_ms());
  }
  if (totals.expiring == 0) return totals;
  const double mean_ms = expire_at_ms / static_cast<double>(totals.expiring);
  totals.mean_ttl_ms = std::max<int64_t>(static_cast<int64_t>(mean_ms) - node.runtime.now_ms(), 0);
  return totals;
}

}  // namespace

uint64_t expired_backlog(Modules& node) {
  store::Store& store = node.storage.store();
  uint64_t keys = 0;
  for (const DbIndex db : store.created()) {
    keys += store.db(db).expired_backlog(node.runtime.now_ms());
  }
  return keys;
}

double expired_percent(Modules& node) {
  store::Store& store = node.storage.store();
  uint64_t expiring = 0;
  for (const DbIndex db : store.created()) expiring += store.db(db).expiring();
  // The backlog is an estimate.
  return std::min(100 * ratio(expired_backlog(node), expiring), 100.0);
}

uint64_t held_keys(Modules& node) {
  uint64_t keys = 0;
  for (const DbIndex db : node.storage.store().created()) {
    if (!node.storage.holds_client_keys(db)) continue;
    store::Keyspace& keyspace = node.storage.store().db(db);
    keys += keyspace.size() - store::link_markers_in(keyspace);
  }
  return keys;
}

std::vector<ShownDatabase> shown_databases(Modules& node) {
  std::vector<ShownDatabase> shown;
  if (node.shared_data != nullptr) {
    for (uint16_t number = 0; number < node.runtime.layout().databases(); ++number) {
      const KeyspaceTotals totals = led_keys(node, DbIndex{number});
      if (totals.keys > 0) shown.push_back({.number = number, .totals = totals});
      if (!node.storage.store().has_created_on_demand()) break;
    }
    return shown;
  }
  for (const DbIndex db : node.storage.store().created()) {
    const store::Keyspace& keyspace = node.storage.store().db(db);
    if (keyspace.size() == 0) continue;
    shown.push_back({.number = raw(db),
                     .totals = {.keys = keyspace.size(),
                                .expiring = keyspace.expiring(),
                                .mean_ttl_ms = mean_ttl_ms(node, db)}});
  }
  return shown;
}

int64_t mean_ttl_ms(Modules& node, DbIndex db) {
  store::Keyspace& keyspace = node.storage.store().db(db);
  if (keyspace.expiring() == 0) return 0;
  size_t looked_at = 0;
  int64_t found = 0;
  double sum_ms = 0;
  const auto visit = [&](const store::Entry& entry) {
    ++looked_at;
    if (!entry.has_expiry()) return;
    ++found;
    sum_ms +=
        static_cast<double>(std::max<int64_t>(entry.expire_at_ms() - node.runtime.now_ms(), 0));
  };
  uint64_t cursor = 0;
  do {
    cursor = keyspace.scan(cursor, kSampleStep, visit);
  } while (cursor != 0 && looked_at < kSample);
  return found == 0 ? 0 : static_cast<int64_t>(sum_ms / static_cast<double>(found));
}

}  // namespace quoris::server
