// Marks: the keys and partitions that have changed since the indexes last saw them.
//
// A key is marked by its prefix alone, because a write may change its type. It is read only later,
// when its change is complete or was undone.
#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/engine/index_set.h"

namespace quoris::search {

class Marks {
 public:
  Marks(store::Store& store, IndexSet& indexes, EngineOwner& owner);
  ~Marks();
  Marks(const Marks&) = delete;
  Marks& operator=(const Marks&) = delete;

  // Without an index nothing is watched, so that writes cost nothing.
  void set_watching(bool is_on);

  // Hands the replaced partitions to the indexes' builds.
  void start_rebuilds();

  // Indexes the marked keys of all indexes in turn.
  void apply(Work& work);
  // The same for one index, which may fail. Returns true if it has no marked key left. A small debt
  // doesn't count against `work`, because otherwise steady writes could starve a query.
  bool apply(const Schema& schema, Work& work);
  // See Engine. The keys are marked too, because a hash may have lost only a field.
  size_t run_removals(const std::function<void()>& remove);

  // Promises memory for a write that is about to mark its key. `bound` is its worst case.
  void note_large_write(const DocumentCost& cost, size_t bound);

  // Returns the sum of the bounds of the large writes that are not indexed yet.
  [[nodiscard]] size_t large_writes_bound() const { return large_writes_bound_; }

  [[nodiscard]] size_t size() const { return indexes_.workload().backlogs.keys; }

  [[nodiscard]] bool has_replacements() const { return !replaced_.empty() || !overflowed_.empty(); }

  [[nodiscard]] bool contains(std::string_view key) const;

 private:
  class Watcher;

  // `growth` is the change of the keyspace's memory since the last call for it.
  void mark(size_t partition, std::string_view key, int64_t growth);
  void update_promise();
  void remove_documents(std::string_view key);
  // Returns false if the index has failed, and is gone.
  bool apply_some(LiveIndex& index, size_t count, Work& work);

  store::Store& store_;
  IndexedKeys keys_;
  IndexSet& indexes_;
  EngineOwner& owner_;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  size_t partitions_ = 0;  // when start_rebuilds() last ran
  std::set<size_t> replaced_;
  std::set<std::pair<uint64_t, size_t>> overflowed_;  // the serial of an index, and a partition
  bool is_removing_ = false;
  size_t removed_bytes_ = 0;
  size_t large_writes_bound_ = 0;
  PendingIndexBytes promised_;
};

}  // namespace quoris::search
