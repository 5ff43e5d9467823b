// Workspace: the keyspaces in which the sequencer runs a batch, one for each database.
//
// For one run, the entries of the locked keys are moved here from the local replicas and the cache,
// so commands see a single Redis database. Listed keys, and locked keys whose values were not
// fetched, get *placeholders*: entries without a value. After the run is undone, the entries move
// back. Entries are never copied, so the cost does not depend on their size.
//
// A run that uses a key without its lock becomes *speculative*: it goes on with the local replica's
// value, or without any, only to find out which locks it needs. So does a run that needs the value
// of a placeholder.
//
// Invariant: the workspace is empty between runs, and the data path handles nothing during a run.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <unordered_set>
#include <utility>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/transactions/lock_set.h"
#include "cluster/data/transactions/value_cache.h"
#include "store/write/key_observer.h"

namespace quoris::data {

// Returns the entry of Needs for a key.
[[nodiscard]] Needs::Key needed_key(const Context& context, DbIndex database,
                                    std::string_view name);

class Workspace final : public store::KeyObserver {
 public:
  Workspace(Context& context, LockSet& locks, ValueCache& cache);
  // REQUIRES: all changes were undone.
  ~Workspace() override;
  Workspace(const Workspace&) = delete;
  Workspace& operator=(const Workspace&) = delete;

  // Moves the locked keys in. Returns false if the LockSet must first ask for values that this
  // node lacks. REQUIRES: all requested locks are granted.
  [[nodiscard]] bool load();

  // Records in `needs` what the following commands use without a lock.
  void begin_request(Needs& needs) {
    needs_ = &needs;
    has_met_unknown_ = false;
    unknown_key_.reset();
  }

  // Names the partitions whose refusals the following commands don't obey, in ascending order.
  // Using one of them makes the run speculative, even if another request has locked the key.
  void set_ignored_refusals(std::vector<PartitionIndex> partitions) {
    ignored_refusals_ = std::move(partitions);
  }

  // Checks that the request's mutations are covered by locks.
  void end_request(std::span<const store::Mutation> mutations);

  void begin_speculation() { is_speculative_ = true; }

  [[nodiscard]] bool is_speculative() const { return is_speculative_; }

  // Encodes mutations of the workspace as those of each partition, into the LockSet's shares.
  void split(std::span<const store::Mutation> mutations);

  void on_key(DbIndex db, const store::HashedKey& key) override;
  void on_key_name(DbIndex db, const store::HashedKey& key) override;
  void on_listing(DbIndex db, std::string_view pattern) override;
  [[nodiscard]] size_t on_count(DbIndex db) override;
  void on_flush(DbIndex db) override;
  void on_all_keys() override;
  [[nodiscard]] std::span<const std::string> on_query(std::string query) override;
  [[nodiscard]] std::span<const store::Mutation> changes() const override;

  store::KeyUse* set_use(store::KeyUse* use) override { return std::exchange(use_, use); }

  [[nodiscard]] bool is_searching() const override;

  [[nodiscard]] std::optional<std::string> take_unknown_key() override {
    return std::exchange(unknown_key_, std::nullopt);
  }

 private:
  struct Loaded {
    store::Keyspace* home = nullptr;
    DbIndex database{0};
    std::string_view name;
  };

  [[nodiscard]] store::Keyspace& keyspace(DbIndex database) {
    return store_.db(layout_.workspace(database));
  }

  // Moves the key in from the local replica or the cache, if one of them has `version`. Any version
  // will do if it is kNoVersion. `name` must outlive the workspace.
  bool move_in(PartitionIndex partition, DbIndex database, std::string_view name,
               store::Version version);
  // Prefetches the next locked keys, from index `first` on.
  void prefetch_from(size_t first);
  void add_placeholder(const LockSet::Key& key);
  void add_listed_placeholders();
  void on_placeholder(const LockSet::Key& locked, const store::HashedKey& key);
  void note_unknown(std::string_view key);
  void require(const Listing& listing);
  void check_refusals(DbIndex database, std::string_view key);

  Context& context_;
  store::Store& store_;
  store::PartitionLayout layout_;
  LockSet& locks_;
  ValueCache& cache_;
  std::vector<Loaded> loaded_;
  std::array<size_t, store::PartitionLayout::kDatabasesMax> initial_sizes_{};
  std::deque<Needs::Key> met_;
  std::unordered_map<uint64_t, const Needs*> met_by_;  // the last request that met each key
  Needs* needs_ = nullptr;
  store::KeyUse* use_ = nullptr;
  std::optional<std::string> unknown_key_;
  bool has_met_unknown_ = false;  // the running request has
  std::vector<PartitionIndex> ignored_refusals_;
  bool is_speculative_ = false;
  bool has_flushed_ = false;
};

}  // namespace quoris::data
