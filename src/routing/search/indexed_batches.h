// IndexedBatches: tells a primary which transactions across partitions have changed an index.
//
// A query must not show half of a transaction, but transactions on other keys must not disturb it.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "base/ids.h"
#include "cluster/member/contract/transactions.h"

namespace quoris::search {
struct Schema;
}

namespace quoris::store {
struct Mutation;
}

namespace quoris::server {

class Runtime;

class IndexedBatches {
 public:
  using Partitions = std::span<const PartitionIndex>;

  explicit IndexedBatches(Runtime& runtime) : runtime_(runtime) {}

  // Called when this node, as a primary, applies one partition's share of a batch.
  void on_applied(std::span<const store::Mutation> mutations);

  // Returns true if a prepared batch will change the catalog, or the index if there is one.
  [[nodiscard]] bool is_prepared(const search::Schema* schema, Partitions partitions) const;

  // No batch after the result has changed the index in these partitions. REQUIRES: they are served
  // by this node.
  [[nodiscard]] member::BatchId newest(const std::shared_ptr<const search::Schema>& schema,
                                       Partitions partitions);

 private:
  struct Watched {
    std::weak_ptr<const search::Schema> schema{};
    member::BatchId newest{0};
    // For each partition, the epoch in which `newest` has covered it. Epoch 0 means that it hasn't.
    std::vector<Epoch> epochs{};
  };

  [[nodiscard]] bool changes(const search::Schema* schema,
                             std::span<const store::Mutation> mutations) const;

  Runtime& runtime_;
  std::vector<Watched> watched_;  // the indexes that were queried
};

}  // namespace quoris::server
