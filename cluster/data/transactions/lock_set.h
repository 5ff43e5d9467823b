// LockSet: the locks that the running batch needs, has requested, and was granted. Locks only grow
// during a batch. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory_resource>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cluster/data/hints/whole_writes.h"
#include "cluster/data/transactions/query_set.h"
#include "cluster/data/transactions/steps.h"
#include "cluster/topology/cluster_map.h"
#include "store/version.h"

namespace quoris::data {

// What a transaction is known to use: the keys that it names, and those that its runs have met.
struct Needs {
  struct Key {
    PartitionIndex partition{0};
    DbIndex database{0};
    std::string name;
    uint64_t id = 0;  // from key_id()
    ValueFetch wanted = ValueFetch::if_small;
  };

  std::vector<Key> keys;
  std::vector<Listing> listings;
  bool is_whole = false;  // all partitions must be locked; implied by a listing
  unsigned searches = 0;  // the runs in which it has used keys whose values were unknown
  // The ids of the locked keys whose placeholders it has tried to read in the current batch.
  std::vector<uint64_t> lacking;
};

// Identifies a key of a database by its hash. Ids collide once in 2^64, as tombstones do.
[[nodiscard]] constexpr uint64_t key_id(DbIndex database, uint64_t hash) {
  constexpr uint64_t kOdd = 0xD6E8FEB86659FD93ULL;
  return hash + raw(database) * kOdd;
}

class LockSet {
 public:
  struct Key {
    PartitionIndex partition{0};
    DbIndex database{0};
    std::string_view name;  // lives as long as the LockSet
    uint64_t id = 0;
    ValueFetch wanted = ValueFetch::if_small;
    bool is_granted = false;
    store::Version version = store::kNoVersion;
    std::optional<KeyMetadata> metadata = {};  // only from a SelectiveLockStep
    ValueFetch asked = ValueFetch::never;
    bool is_lacking = false;  // the local replica, if there is one, lacks the granted version
    bool was_cached = false;
    bool has_placeholder = false;  // in the current run

    [[nodiscard]] uint64_t bytes() const { return metadata ? metadata->bytes : 0; }
  };

  // The batch's business with one partition.
  struct Share {
    PartitionIndex partition{0};
    Epoch epoch{0};  // the latest epoch of `primary`; 0 before the first lock request
    topology::Primary primary = {};
    uint64_t awaited = 0;  // the id of the step that has no answer yet, or 0
    uint64_t partition_bytes = 0;
    bool has_grant = false;    // or the answer to a RunStep
    bool is_prepared = false;  // that answer was a yes vote
    bool is_whole = false;
    size_t listings = 0;                        // how many of the batch's listings were requested
    std::pmr::vector<Key*> missing;             // keys that are still to be requested
    std::pmr::vector<Key*> requested;           // the keys of the awaited lock request
    std::string mutations = {};                 // the batch's writes, for the prepare record
    std::optional<EncodedWrites> encoder = {};  // appends to `mutations`
  };

  explicit LockSet(uint16_t partitions) : partitions_(partitions) {}

  void add(const Needs& needs);
  Share& add_share(PartitionIndex partition);
  // Requests a granted key again, this time with its value.
  void add_value(Key& key, ValueFetch fetch);

  [[nodiscard]] bool needs_request(const Share& share) const {
    return !share.missing.empty() || share.is_whole != is_whole_ ||
           share.listings < listings_.size();
  }

  // Returns the request for what the share lacks, and counts that as requested.
  [[nodiscard]] LockStep take_request(Share& share) const;
  // Undoes take_request(). REQUIRES: the share has no grant.
  static void withdraw_request(Share& share);
  // Returns false if the grant does not fit the request.
  [[nodiscard]] bool on_grant(Share& share, Grant& grant);

  [[nodiscard]] Key* find(uint64_t id) {
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : found->second;
  }

  [[nodiscard]] std::pmr::deque<Key>& keys() { return keys_; }

  // Returns the shares in the order of their partitions. The span is valid until the next add().
  [[nodiscard]] std::span<Share* const> shares();

  // Returns null if the batch doesn't need the partition.
  [[nodiscard]] Share* find_share(PartitionIndex partition) {
    return raw(partition) < by_partition_.size() ? by_partition_[raw(partition)] : nullptr;
  }

  // The next four describe the grants. REQUIRES: no lock request is missing or awaited.
  [[nodiscard]] bool is_whole() const { return is_whole_; }

  [[nodiscard]] bool has(const Listing& listing) const;

  [[nodiscard]] const std::vector<Listed>& listed() const { return listed_; }

  // Returns the number of keys in a database. REQUIRES: it has a listing.
  [[nodiscard]] size_t count(DbIndex database) const;

  // The answers stay valid for as long as the locks are held.
  [[nodiscard]] QuerySet& queries() { return queries_; }

  // Returns the memory of the keys' names, including listed ones, and of the queries.
  [[nodiscard]] size_t bytes() const { return bytes_ + queries_.bytes(); }

 private:
  uint16_t partitions_;
  std::pmr::monotonic_buffer_resource arena_;  // keeps the nodes close together in the CPU's cache
  std::pmr::deque<Key> keys_{&arena_};
  std::pmr::unordered_map<uint64_t, Key*> by_id_{&arena_};
  std::pmr::deque<Share> shares_{&arena_};
  std::vector<Share*> by_partition_;  // empty until the first share
  std::vector<Share*> sorted_;        // lacks the shares that were added since shares()
  bool is_whole_ = false;
  std::vector<Listing> listings_;
  std::vector<Listed> listed_;
  std::map<std::pair<DbIndex, const Share*>, size_t> counts_;
  QuerySet queries_;
  size_t bytes_ = 0;
};

}  // namespace quoris::data
