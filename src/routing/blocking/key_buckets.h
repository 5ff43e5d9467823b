// KeyBuckets: a hash table in which the names of one key share a bucket. A Name begins with the
// members `database` and `key`, and sorts by them first.
//
// An idle worker may renew hundreds of entries with each command, for which one tree is too slow.
// Buckets are few, and each is a tree, so chosen collisions cost little without a secret. Pure.
#pragma once

#include <cstddef>
#include <iterator>
#include <map>
#include <string_view>
#include <unordered_map>

#include "base/hash.h"
#include "base/ids.h"

namespace quoris::server {

template <class Name, class Value>
class KeyBuckets {
 public:
  [[nodiscard]] size_t size() const { return size_; }

  [[nodiscard]] bool empty() const { return size_ == 0; }

  // Returns null if the name is absent. A value keeps its address until it is erased.
  [[nodiscard]] Value* find(const Name& name) { return find_in<Value>(buckets_, name); }

  [[nodiscard]] const Value* find(const Name& name) const {
    return find_in<const Value>(buckets_, name);
  }

  Value& operator[](const Name& name) {
    const auto [at, is_new] = buckets_[index_of(name.key)].try_emplace(name);
    if (is_new) ++size_;
    return at->second;
  }

  void erase(const Name& name) {
    const auto bucket = buckets_.find(index_of(name.key));
    if (bucket == buckets_.end()) return;
    size_ -= bucket->second.erase(name);
    if (bucket->second.empty()) buckets_.erase(bucket);
  }

  // Calls `is_done(name, value)` for all entries, in no particular order. It may change the value.
  template <class Predicate>
  void erase_if(const Predicate& is_done) {
    for (auto& [index, bucket] : buckets_) {
      size_ -= bucket.size();
      for (auto at = bucket.begin(); at != bucket.end();) {
        at = is_done(at->first, at->second) ? bucket.erase(at) : std::next(at);
      }
      size_ += bucket.size();
    }
    std::erase_if(buckets_, [](const auto& one) { return one.second.empty(); });
  }

  // Calls `visit(name)` for the entries of a database, in no particular order.
  template <class Visit>
  void for_each_in(DbIndex database, const Visit& visit) const {
    const Name lowest{database};
    for (const auto& [index, bucket] : buckets_) {
      auto at = bucket.lower_bound(lowest);
      for (; at != bucket.end() && at->first.database == database; ++at) visit(at->first);
    }
  }

  // Calls `visit(name, value)` for the entries with the `database` and `key` of `lowest`, in order.
  template <class Visit>
  void for_each_of_key(const Name& lowest, const Visit& visit) const {
    const auto bucket = buckets_.find(index_of(lowest.key));
    if (bucket == buckets_.end()) return;
    for (auto at = bucket->second.lower_bound(lowest); at != bucket->second.end(); ++at) {
      if (at->first.database != lowest.database || at->first.key != lowest.key) return;
      visit(at->first, at->second);
    }
  }

 private:
  static constexpr size_t kBucketsMax = 2'048;

  [[nodiscard]] static size_t index_of(std::string_view key) {
    return hash_bytes(key, HashSecret{}) % kBucketsMax;
  }

  template <class Found, class Buckets>
  [[nodiscard]] static Found* find_in(Buckets& buckets, const Name& name) {
    const auto bucket = buckets.find(index_of(name.key));
    if (bucket == buckets.end()) return nullptr;
    const auto at = bucket->second.find(name);
    return at == bucket->second.end() ? nullptr : &at->second;
  }

  std::unordered_map<size_t, std::map<Name, Value>> buckets_;  // none is empty
  size_t size_ = 0;
};

}  // namespace quoris::server
