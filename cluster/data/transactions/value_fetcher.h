// ValueFetcher: decides which values a batch fetches from other nodes.
//
// Small values that a request may read come with their locks. Any other value is fetched only after
// a run has tried to read it, when its size is known. A request whose values exceed fetch_limit()
// leaves the batch, and waits for local replicas (pin_keeper.h).
// docs/internals/transactions.md, "Values".
#pragma once

#include <cstdint>

#include "cluster/data/transactions/pin_keeper.h"
#include "cluster/data/transactions/value_cache.h"

namespace quoris::data {

// Returns the most bytes of values that a batch may fetch, and that the cache may keep.
[[nodiscard]] uint64_t fetch_limit(const Context& context, const ValueCache& cache);

class ValueFetcher {
 public:
  ValueFetcher(Context& context, LockSet& locks, ValueCache& cache, PinKeeper& pins)
      : context_(context), locks_(locks), cache_(cache), pins_(pins) {}

  // Adds the choice of values to a step from LockSet::take_request().
  [[nodiscard]] StepAction complete(const LockSet::Share& share, LockStep step);

  // Returns the size of the large values that were requested since the last call.
  [[nodiscard]] uint64_t take_requested_bytes() { return std::exchange(requested_bytes_, 0); }

  // REQUIRES: the LockSet has accepted the grant.
  void on_grant(const LockSet::Share& share, const Grant& grant);

  // Requests the values that the last run has lacked. Returns the requests that must leave the
  // batch instead, each followed by the later ones of its connection.
  [[nodiscard]] Transactions fetch_lacking(Transactions& requests);

 private:
  // Returns false if the values do not fit into this batch.
  [[nodiscard]] bool fetch_for(Transaction& transaction);
  // Returns true if the transaction must wait for replicas of values that are too large to copy.
  [[nodiscard]] bool await_unaffordable(Transaction& transaction);
  void await_replicas(Transaction& transaction, uint64_t bytes);

  [[nodiscard]] uint64_t limit() const { return context_.parts().transaction_bytes_max; }

  Context& context_;
  LockSet& locks_;
  ValueCache& cache_;
  PinKeeper& pins_;
  const uint64_t bytes_max_ = fetch_limit(context_, cache_);
  uint64_t received_bytes_ = 0;
  uint64_t planned_bytes_ = 0;  // of all values with ValueFetch::always
  uint64_t requested_bytes_ = 0;
};

}  // namespace quoris::data
