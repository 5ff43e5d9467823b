// KeyPredictor: remembers the scripts that use keys which they don't declare.
//
// Such a script gets an *early run*: a speculative run on the local replicas before its first lock
// request, so that one round of locks covers all its keys. A wrong prediction only locks a needless
// key. docs/internals/transactions.md, "A batch".
#pragma once

#include <algorithm>
#include <cstdint>
#include <unordered_set>

#include "cluster/data/partition.h"
#include "cluster/data/transactions/transaction_queue.h"

namespace quoris::data {

class KeyPredictor {
 public:
  KeyPredictor(const Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Called when a run of the request has met keys without a lock.
  void remember(const Transaction& transaction) {
    if (transaction.script == 0) return;
    if (scripts_.size() >= kScriptsMax) scripts_.clear();
    scripts_.insert(transaction.script);
  }

  // Called when an early run has met only declared keys.
  void forget(const Transaction& transaction) { scripts_.erase(transaction.script); }

  [[nodiscard]] bool wants_early_run(const Transaction& transaction) const {
    if (transaction.script == 0 || transaction.has_run || transaction.failure) return false;
    const auto is_local = [this](const Needs::Key& key) {
      return partitions_[raw(key.partition)]->replica().is_in_sync();
    };
    return !transaction.needs.is_whole && scripts_.contains(transaction.script) &&
           std::ranges::all_of(transaction.needs.keys, is_local);
  }

  // Returns true if the request's early run would miss the writes of an earlier batch.
  [[nodiscard]] bool awaits_apply(const Transaction& transaction) const {
    const auto is_prepared = [this](const Needs::Key& key) {
      return context_.records().summary(key.partition).is_prepared;
    };
    return wants_early_run(transaction) && std::ranges::any_of(transaction.needs.keys, is_prepared);
  }

 private:
  static constexpr size_t kScriptsMax = 1'024;

  const Context& context_;
  const Partitions& partitions_;
  std::unordered_set<uint64_t> scripts_;
};

}  // namespace quoris::data
