// ValueCache: the sequencer's copies of values from partitions of which it has no replica.
//
// A cached value is used only if it has the version that its primary has granted, so the cache
// needs no invalidation. Large values stay between batches, and are then updated by their latest
// changes.
//
// Limits: trim() keeps the cache within a given size, and values unused for a minute are dropped.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/table_sizes.h"
#include "store/partition_layout.h"
#include "store/store.h"

namespace quoris::data {

class ValueCache {
 public:
  ValueCache(store::Store& store, store::PartitionLayout layout) : store_(store), layout_(layout) {}

  // Returns the keyspace of the cached values of a database.
  [[nodiscard]] store::Keyspace& database(DbIndex number);
  // Returns the version of a cached value, or kNoVersion. Counts as a use of the value.
  [[nodiscard]] store::Version use(DbIndex number, std::string_view key, uint64_t now_us);
  // Applies the values and changes of a Grant. A value whose changes don't fit is dropped.
  void update(std::string_view mutations, uint64_t now_us);

  // Drops small and idle values, and the least recently used ones above `bytes_max`.
  void trim(size_t bytes_max, uint64_t now_us);

  [[nodiscard]] size_t memory() const;

  void report_tables(TableSizes& tables) const {
    tables.add("transaction_cached_values", used_us_.size());
  }

 private:
  using Name = std::pair<DbIndex, std::string>;

  void drop(const Name& name);

  store::Store& store_;
  store::PartitionLayout layout_;
  std::vector<store::Keyspace> databases_;  // empty until the first use
  std::map<Name, uint64_t> used_us_;
};

}  // namespace quoris::data
