// Figures over all databases that INFO and LATENCY DOCTOR show.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::server {

struct NodeView;

// Keys past their time that nobody has removed yet; no client sees them. An estimate.
[[nodiscard]] uint64_t expired_backlog(NodeView& node);

// The same as a percentage of the keys with an expiry.
[[nodiscard]] double expired_percent(NodeView& node);

// Keys that this node holds, copies of what others lead included.
[[nodiscard]] uint64_t held_keys(NodeView& node);

struct KeyspaceTotals {
  uint64_t keys = 0;
  uint64_t expiring = 0;
  int64_t mean_ttl_ms = 0;
};

// A database as clients know it.
struct ShownDatabase {
  size_t number = 0;
  KeyspaceTotals totals;
};

// The keys of one database in one partition. It is sent between nodes.
struct KeyCounts {
  uint16_t database = 0;
  uint64_t keys = 0;
  uint64_t expiring = 0;
  int64_t mean_expire_at_ms = 0;

  static constexpr FieldList<&KeyCounts::database, &KeyCounts::keys, &KeyCounts::expiring,
                             &KeyCounts::mean_expire_at_ms>
      kFields{};
};

// Returns the counts of the databases that have keys in this node's replica of the partition.
[[nodiscard]] std::vector<KeyCounts> key_counts(NodeView& node, PartitionIndex partition);

[[nodiscard]] std::vector<ShownDatabase> sum_by_database(std::span<const KeyCounts> counts,
                                                         int64_t now_ms);

// Those that have keys of this node's.
[[nodiscard]] std::vector<ShownDatabase> shown_databases(NodeView& node);

}  // namespace quoris::server
