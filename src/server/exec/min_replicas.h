// min-replicas-to-write: a primary refuses writes while too few other replicas follow it.
//
// As in Redis, the check is made before a write runs, the primary does not count itself, and a node
// that copies another server (REPLICAOF) is exempt. A node outside a cluster has no replicas.
// Source: redis.conf, "min-replicas-to-write"; redis-server 7.0.15.
#pragma once

#include <cstddef>

#include "base/ids.h"
#include "server/settings/settings.h"

namespace quoris::server {

class Runtime;
class Storage;

// Either setting at 0 turns the check off.
[[nodiscard]] inline bool requires_replicas(const SettingValues& values) {
  return values.min_replicas_to_write > 0 && values.min_replicas_max_lag_s > 0;
}

// True if a write to this database, which in a cluster is a partition, gets -NOREPLICAS.
[[nodiscard]] bool lacks_good_replicas(Runtime& runtime, DbIndex db);

// Returns the lowest number of good replicas among the partitions that this node is primary of.
[[nodiscard]] size_t fewest_good_replicas(Runtime& runtime, Storage& storage);

}  // namespace quoris::server
