// PartitionLocks: the keys that a batch of transactions has locked at a primary.
//
// One batch at a time holds locks in a partition. A lock is exclusive, and covers its key's name in
// all databases. Keys are kept as hashes: a collision only makes a request wait.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/data/transactions/records.h"

namespace quoris::data {

class PartitionLocks {
 public:
  explicit PartitionLocks(HashSecret secret) : secret_(secret) {}

  [[nodiscard]] bool is_held() const { return batch_ != BatchId{0}; }

  // Returns true if locks are held without a prepare record. Another primary would lack them.
  [[nodiscard]] bool awaits_vote() const { return is_held() && !prepared_us_; }

  // Returns the batch that holds the locks, or 0.
  [[nodiscard]] BatchId batch() const { return batch_; }

  [[nodiscard]] bool is_whole() const { return is_whole_; }

  [[nodiscard]] const std::vector<uint64_t>& keys() const { return keys_; }

  // Returns for how long this primary has held the prepare record, or 0 if there is none.
  [[nodiscard]] uint64_t prepared_for_us(uint64_t now_us) const {
    return now_us - prepared_us_.value_or(now_us);
  }

  [[nodiscard]] bool covers(std::string_view key) const {
    return is_whole_ || (is_held() && std::ranges::binary_search(keys_, hash_bytes(key, secret_)));
  }

  [[nodiscard]] bool conflicts_with(const member::Footprint& footprint) const {
    if (!is_held()) return false;
    return is_whole_ || footprint.is_open_ended ||
           std::ranges::any_of(footprint.keys,
                               [this](const auto& key) { return covers(key.name); });
  }

  // REQUIRES: no other batch holds locks.
  void add(BatchId batch, const LockStep& step) {
    begin(batch);
    is_whole_ = is_whole_ || step.is_whole;
    for (const WantedKey& key : step.keys) add_unsorted(key.name);
    sort();
  }

  // The steps of add(), for keys that are found one by one.
  void begin(BatchId batch) { batch_ = batch; }

  void add_unsorted(std::string_view key) { keys_.push_back(hash_bytes(key, secret_)); }

  void sort() {
    std::ranges::sort(keys_);
    keys_.erase(std::ranges::unique(keys_).begin(), keys_.end());
  }

  void restore(const PrepareRecord& record, uint64_t now_us) {
    prepared_us_ = now_us;
    batch_ = record.batch;
    is_whole_ = record.is_whole;
    keys_ = record.keys;
  }

  void release() {
    batch_ = BatchId{0};
    is_whole_ = false;
    prepared_us_.reset();
    keys_.clear();
    if (keys_.capacity() > kKeysKept) keys_.shrink_to_fit();
  }

 private:
  static constexpr size_t kKeysKept = 16;  // the capacity that saves most batches an allocation

  HashSecret secret_;
  BatchId batch_{0};
  bool is_whole_ = false;
  std::optional<uint64_t> prepared_us_;
  std::vector<uint64_t> keys_;  // ascending
};

}  // namespace quoris::data
