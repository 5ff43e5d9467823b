// RetryKeys: the keys for which a blocked client has to retry, in order and each once.
//
// Keys that were reported as filled come first. So they don't wait while a client with thousands of
// streams polls the others. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"

namespace quoris::server {

class RetryKeys {
 public:
  RetryKeys() = default;
  RetryKeys(RetryKeys&&) noexcept = default;  // a copy would refer to the original's names

  [[nodiscard]] bool empty() const { return keys_.empty(); }

  [[nodiscard]] size_t size() const { return keys_.size(); }

  [[nodiscard]] bool contains(std::string_view key) const { return ranks_.contains(key); }

  // REQUIRES for these three: !empty().
  [[nodiscard]] const std::string& front() const { return keys_.begin()->second; }

  [[nodiscard]] bool is_front_polled() const { return keys_.begin()->first.first > kFilled; }

  std::string take_front() {
    ranks_.erase(front());
    return std::move(keys_.extract(keys_.begin()).mapped());
  }

  void clear() {
    ranks_.clear();
    keys_.clear();
  }

  void add_front(std::string_view key) { add(key, {kFront, ++added_}); }

  void add_filled(std::string_view key) { add(key, {kFilled, ++added_}); }

  // The polled keys of one partition are adjacent.
  void add_polled(std::string_view key, PartitionIndex partition) {
    add(key, {kFilled + 1 + raw(partition), ++added_});
  }

  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const auto& [rank, key] : keys_) visit(key);
  }

 private:
  using Rank = std::pair<uint32_t, uint64_t>;  // a class, and the order within it

  static constexpr uint32_t kFront = 0;
  static constexpr uint32_t kFilled = 1;

  void add(std::string_view key, Rank rank) {
    const auto known = ranks_.find(key);
    if (known == ranks_.end()) {
      ranks_.emplace(keys_.emplace(rank, key).first->second, rank);
    } else if (rank < known->second) {
      auto node = keys_.extract(std::exchange(known->second, rank));
      node.key() = rank;
      keys_.insert(std::move(node));
    }
  }

  std::map<Rank, std::string> keys_;
  std::map<std::string_view, Rank> ranks_;  // views of `keys_`
  uint64_t added_ = 0;
};

}  // namespace quoris::server
