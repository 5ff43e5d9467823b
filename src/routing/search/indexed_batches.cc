#include "routing/search/indexed_batches.h"

#include <algorithm>
#include <utility>

#include "cluster/member/replication.h"
#include "search/schema/schema.h"
#include "server/runtime/runtime.h"
#include "store/catalog_key.h"
#include "store/mutation.h"

namespace quoris::server {

bool IndexedBatches::changes(const search::Schema* schema,
                             std::span<const store::Mutation> mutations) const {
  const store::PartitionLayout layout = runtime_.layout();
  return std::ranges::any_of(mutations, [&](const store::Mutation& one) {
    if (!layout.holds_keys(one.db)) return one.key == store::kCatalogKey;
    if (schema == nullptr) return false;
    // A flush names no key, and a rename changes two.
    return one.key.empty() || store::is_rename(one.kind) ||
           (layout.number_of(one.db) == DbIndex{0} && schema->covers(one.key));
  });
}

void IndexedBatches::on_applied(std::span<const store::Mutation> mutations) {
  for (Watched& one : watched_) {
    if (!changes(one.schema.lock().get(), mutations)) continue;
    one.epochs[raw(runtime_.layout().partition_of(mutations.front().db))] = Epoch{0};
  }
}

bool IndexedBatches::is_prepared(const search::Schema* schema, Partitions partitions) const {
  member::Requests& requests = runtime_.replication()->requests();
  return std::ranges::any_of(partitions, [&](PartitionIndex partition) {
    const std::vector<store::Mutation> writes = requests.prepared_writes(partition);
    return !writes.empty() && changes(schema, writes);
  });
}

member::BatchId IndexedBatches::newest(const std::shared_ptr<const search::Schema>& schema,
                                       Partitions partitions) {
  auto found = std::ranges::find(watched_, schema, [](auto& one) { return one.schema.lock(); });
  if (found == watched_.end()) {
    std::erase_if(watched_, [](const Watched& one) { return one.schema.expired(); });
    found = watched_.insert(
        watched_.end(), {.schema = schema, .epochs = std::vector<Epoch>(runtime_.partitions())});
  }
  // Another primary may have applied any batch of an earlier epoch.
  const member::Requests& requests = runtime_.replication()->requests();
  for (const PartitionIndex partition : partitions) {
    const Epoch epoch = requests.epoch_of(partition);
    if (std::exchange(found->epochs[raw(partition)], epoch) == epoch) continue;
    found->newest = std::max(found->newest, requests.newest_applied(partition));
  }
  return found->newest;
}

}  // namespace quoris::server
