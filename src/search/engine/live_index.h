// LiveIndex: one index with the state of its build, and its share of the node's memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/tally.h"
#include "search/engine/build.h"
#include "search/vector/graph_cache.h"

namespace quoris::search {

class LiveIndex {
 public:
  // Begins the build. The memory of removed vectors counts in `dead_memory`, the rest in the store.
  LiveIndex(std::shared_ptr<const Schema> schema, uint64_t serial, store::Store& store,
            const Tally::Sum& dead_memory, Breather* breather, MemoryAccount& account);

  [[nodiscard]] Index& index() { return index_; }

  [[nodiscard]] const Index& index() const { return index_; }

  // Differs from that of every other index that the engine has had.
  [[nodiscard]] uint64_t serial() const { return serial_; }

  [[nodiscard]] const Build& build() const { return build_; }

  [[nodiscard]] bool was_built() const { return was_built_; }

  [[nodiscard]] size_t memory() const { return memory_.value(); }

  // `entry` is null if the key is gone.
  void update(std::string_view key, const store::Entry* entry, Work& work);
  void rebuild(size_t partition);
  void rebuild_all();
  void run_build(Work& work);

  // Makes the documents show exactly the hash fields that exist at `now_ms`, although the store
  // still has the expired ones. Returns true when that is done. A time of 0 changes nothing.
  bool hide_expired_fields(int64_t now_ms, Work& work);

  // The keys whose documents lack such a field.
  [[nodiscard]] const std::set<std::string, std::less<>>& trimmed_keys() const { return trimmed_; }

  [[nodiscard]] bool has_work() const { return !build_.is_done() || index_.needs_maintenance(); }

  // Returns true if so many vectors wait for their links that writers must slow down.
  [[nodiscard]] bool is_backlogged() const;
  // Links as many vectors as writes have added to a backlog since the last call.
  void keep_pace(Work& work);
  void maintain(Work& work);

  void add_graphs(std::vector<NamedGraph>& graphs) const;
  // Takes its graphs out of the cache. REQUIRES: the build is done.
  void restore_graphs(GraphCache& cache);

  // Counts all its memory as dead.
  void retire();
  // Frees a slice of the index, which is unusable from then on. Returns true when nothing is left.
  bool release(Work& work);

 private:
  [[nodiscard]] std::string graph_name(const Field& field) const;
  void count_memory();

  IndexedKeys keys_;
  Index index_;
  uint64_t serial_;
  Build build_;
  bool was_built_ = false;
  std::set<std::string, std::less<>> trimmed_;
  int64_t trimmed_until_ms_ = 0;  // no hidden field expires later
  size_t added_to_backlog_ = 0;
  Tally memory_;
  Tally dead_memory_;
};

}  // namespace quoris::search
