#include "server/exec/min_replicas.h"

#include <algorithm>
#include <optional>

#include "base/units.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

size_t good_replicas(Runtime& runtime, DbIndex db) {
  member::Replication* const replication = runtime.replication();
  if (replication == nullptr || !replication->is_led_here(replication->partition_of(db))) return 0;
  const auto lag_max_us =
      static_cast<uint64_t>(runtime.values().min_replicas_max_lag_s) * kUsPerSecond;
  return replication->good_replicas(replication->partition_of(db), lag_max_us);
}

}  // namespace

bool lacks_good_replicas(Runtime& runtime, DbIndex db) {
  if (!requires_replicas(runtime.values()) || runtime.upstream().is_active()) return false;
  // The primaries of a transaction across partitions check their replicas when they grant locks.
  if (runtime.replication() != nullptr && runtime.layout().is_workspace(db)) return false;
  return good_replicas(runtime, db) < static_cast<size_t>(runtime.values().min_replicas_to_write);
}

size_t fewest_good_replicas(Runtime& runtime, Storage& storage) {
  std::optional<size_t> fewest;
  for (const DbIndex db : storage.store().created()) {
    if (!storage.owns(db)) continue;
    const size_t good = good_replicas(runtime, db);
    fewest = std::min(fewest.value_or(good), good);
  }
  return fewest.value_or(0);
}

}  // namespace quoris::server
