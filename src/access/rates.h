// Rates: how many requests a second somebody may send, by a name (an address, a user).
//
// A token bucket for each, which holds a second's worth and is kept as the time at which it is full
// again: so one that is full needs no place.
// Limit: kKeptMax buckets; whoever comes then while none of them is full shares one with others.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

namespace quoris::access {

class Rate {
 public:
  // How long the next request has to wait. 0: it may come.
  [[nodiscard]] uint64_t wait_ns(uint64_t now_ns, uint64_t per_second) const;

  // REQUIRES: wait_ns() is 0.
  void count(uint64_t now_ns, uint64_t per_second);

  [[nodiscard]] bool is_full(uint64_t now_ns) const { return full_at_ns_ <= now_ns; }

 private:
  uint64_t full_at_ns_ = 0;
};

class Rates {
 public:
  static constexpr size_t kKeptMax = 100'000;

  // The bucket of a name, until the next call.
  [[nodiscard]] Rate& of(std::string_view name, uint64_t now_ns);

  // Drops the full buckets, which are the same as new ones.
  void prune(uint64_t now_ns);

  void clear() { rates_.clear(); }

  [[nodiscard]] size_t size() const { return rates_.size(); }

 private:
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  std::unordered_map<std::string, Rate, Hash, std::equal_to<>> rates_;
  Rate shared_;
};

}  // namespace quoris::access
