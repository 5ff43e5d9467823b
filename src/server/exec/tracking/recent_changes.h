// RecentChanges: tells whether a key may have changed since a given moment, in constant memory.
//
// Keys that share a bucket are not told apart, so it errs only towards "changed". Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/hash.h"

namespace quoris::server {

class RecentChanges {
 public:
  // The number of changes that were noted before a moment.
  enum class Moment : uint64_t {};

  explicit RecentChanges(HashSecret secret) : secret_(secret) {}

  [[nodiscard]] Moment now() const { return Moment{count_}; }

  void note(std::string_view key) { latest_[bucket_of(key)] = Moment{++count_}; }

  void note_all() { all_ = Moment{++count_}; }

  [[nodiscard]] bool may_have_changed(std::string_view key, Moment since) const {
    return std::max(latest_[bucket_of(key)], all_) > since;
  }

 private:
  // With n changes since the moment, an unchanged key counts as changed with probability
  // n / kBuckets. A bucket takes 8 bytes.
  static constexpr size_t kBuckets = 16384;

  [[nodiscard]] size_t bucket_of(std::string_view key) const {
    return hash_bytes(key, secret_) % kBuckets;
  }

  HashSecret secret_;
  uint64_t count_ = 0;
  Moment all_{0};
  std::array<Moment, kBuckets> latest_{};
};

}  // namespace quoris::server
