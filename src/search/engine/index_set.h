// IndexSet: the indexes of a node, one for each definition, and those that are being freed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/engine.h"
#include "search/engine/live_index.h"
#include "search/index/document_cost.h"

namespace quoris::search {

class IndexSet {
 public:
  using Live = std::map<std::string, std::unique_ptr<LiveIndex>, std::less<>>;

  // An index that did not fit, and what another build would need at least.
  struct Failure {
    std::shared_ptr<const Schema> schema{};
    IndexRefusal refusal{};
    DocumentCost document{};  // of the refused key
    size_t index_bytes = 0;   // of all other keys
    size_t key_bytes = 0;     // the memory of the keys at that time
    size_t wait_s = 0;
  };

  // No index is shed while one exists. Code that refers to an index holds one if it breathes or
  // asks for memory.
  class Use {
   public:
    explicit Use(IndexSet& indexes) : indexes_(indexes) { ++indexes_.uses_; }

    ~Use() { --indexes_.uses_; }

    Use(const Use&) = delete;
    Use& operator=(const Use&) = delete;

   private:
    IndexSet& indexes_;
  };

  IndexSet(store::Store& store, EngineOwner& owner, Breather* breather)
      : store_(store), owner_(owner), breather_(breather) {}

  // Keeps each index whose definition is unchanged, and builds the others anew.
  void follow(const Catalog& catalog);

  [[nodiscard]] const Live& live() const { return live_; }

  [[nodiscard]] const Workload& workload() const { return workload_; }

  [[nodiscard]] Workload& workload() { return workload_; }

  // Returns null if the index has another definition, or has failed.
  [[nodiscard]] LiveIndex* find(const Schema& schema) const;
  // Returns null unless the index has failed.
  [[nodiscard]] const Failure* failure_of(const Schema& schema) const;

  // Drops the indexes that were refused memory. It must follow each change of an index.
  void fail_refused();
  void list_holders(std::vector<EngineHolder>& holders);

  // Calls `visit` for each index that covers the key, perhaps several times.
  template <class Visit>
  void for_each_covering(std::string_view key, const Visit& visit) const {
    for (const size_t length : prefix_lengths_) {
      if (length > key.size()) return;
      const auto found = by_prefix_.find(key.substr(0, length));
      if (found == by_prefix_.end()) continue;
      for (LiveIndex* index : found->second) visit(*index);
    }
  }

  // Continues only this build. Returns false if it does not fit, and the index was dropped.
  bool run_build(LiveIndex& index, Work& work);
  // Frees dropped indexes, continues builds, and links vectors.
  void work(Work& work);
  void link_vectors(Work& work);
  [[nodiscard]] bool has_work() const;
  void on_second();

  // Returns the previous definitions of the indexes whose first build after FT.ALTER has failed,
  // and forgets them.
  [[nodiscard]] std::vector<std::shared_ptr<const Schema>> take_fallbacks();

  void load(GraphCache cache) { cache_ = std::move(cache); }

  [[nodiscard]] std::optional<std::vector<NamedGraph>> graphs() const;

  [[nodiscard]] size_t dead_memory() const { return *workload_.dead_memory; }

  [[nodiscard]] EngineStatus status() const;

 private:
  // An index that FT.ALTER has replaced, while its links are copied to the cache.
  struct Altered {
    std::unique_ptr<LiveIndex> index{};
    GraphCacheWriter writer{};
    GraphCacheReader reader{};
  };

  // Returns true when no altered index is left.
  bool cache_altered_graphs(Work& work);
  void run_shared_build(LiveIndex& index, Work& work);
  // Fails or completes the builds that have just advanced. `before` was the store's memory.
  void check_builds(std::span<LiveIndex* const> builds, size_t before);
  void start(const std::shared_ptr<const Schema>& schema);
  Live::iterator drop(Live::iterator index);
  Live::iterator fail(Live::iterator at);
  [[nodiscard]] DocumentCost cost_of_retry(const Failure& failure) const;
  void free_dropped(Work work);
  void list_prefixes();
  void drop_unused_graphs();

  store::Store& store_;
  EngineOwner& owner_;
  Breather* breather_;
  MemoryAccount account_{std::bind_front(&EngineOwner::take_memory, &owner_, MemoryUse::indexing)};
  size_t uses_ = 0;
  Workload workload_;
  Live live_;
  std::map<std::string, Failure, std::less<>> failed_;
  std::vector<Altered> altered_;
  // The last definitions that were built, of the altered indexes that are not built yet.
  std::map<std::string, std::shared_ptr<const Schema>, std::less<>> fallbacks_;
  std::vector<std::unique_ptr<LiveIndex>> dropped_;
  std::map<std::string, std::vector<LiveIndex*>, std::less<>> by_prefix_;
  std::vector<size_t> prefix_lengths_;  // ascending
  uint64_t rounds_ = 0;                 // of work()
  GraphCache cache_;
  size_t cache_age_s_ = 0;
  uint64_t builds_ = 0;
};

}  // namespace quoris::search
