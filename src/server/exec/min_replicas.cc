#include "server/exec/min_replicas.h"

#include <algorithm>
#include <optional>

#include "base/units.h"
#include "server/interop/replicaof/replicaof.h"
#include "server/node/node.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

namespace {

size_t good_replicas(Node& node, DbIndex db) {
  SharedData* const shared = node.shared_data();
  if (shared == nullptr || !shared->is_led_here(db)) return 0;
  const auto lag_max_us =
      static_cast<uint64_t>(node.values().min_replicas_max_lag_s) * kUsPerSecond;
  return shared->replication().good_replicas(PartitionIndex{raw(db)}, lag_max_us);
}

}  // namespace

bool lacks_good_replicas(Node& node, DbIndex db) {
  if (!requires_replicas(node.values()) || node.replica().is_active()) return false;
  return good_replicas(node, db) < static_cast<size_t>(node.values().min_replicas_to_write);
}

size_t fewest_good_replicas(Node& node) {
  std::optional<size_t> fewest;
  for (size_t i = 0; i < node.databases(); ++i) {
    const auto db = static_cast<DbIndex>(i);
    if (!node.owns(db)) continue;
    const size_t good = good_replicas(node, db);
    fewest = std::min(fewest.value_or(good), good);
  }
  return fewest.value_or(0);
}

}  // namespace quoris::server
