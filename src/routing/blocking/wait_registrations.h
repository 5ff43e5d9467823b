// WaitRegistrations: at a primary, the nodes to notify when a key is filled.
//
// A registration ends when its key is filled, or when it is not renewed. The polls of blocked
// clients renew it, so a wait that has ended in any way needs no message.
//
// Limit: a node whose registration does not fit is notified of every filled key instead, for as
// long as that registration would have lasted. So a full table costs messages, never a wake-up.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "routing/blocking/key_buckets.h"

namespace quoris::server {

class WaitRegistrations {
 public:
  void add(DbIndex db, std::string_view key, NodeNumber node, size_t memory_max);

  // Ends the key's registrations, and returns the nodes to notify.
  [[nodiscard]] std::set<NodeNumber> take(DbIndex db, std::string_view key);

  [[nodiscard]] std::vector<std::string> keys_in(DbIndex db) const;

  // Called once a second. Drops the registrations that were not renewed in `ttl_seconds` calls.
  void age(uint64_t ttl_seconds);

  [[nodiscard]] size_t size() const { return keys_.size() + overflowed_.size(); }

  [[nodiscard]] size_t memory() const { return bytes_; }

 private:
  struct Name {
    DbIndex database{0};
    std::string key{};
    NodeNumber node{0};

    auto operator<=>(const Name&) const = default;
  };

  // Both map to the value of `seconds_` at the last renewal.
  KeyBuckets<Name, uint64_t> keys_;
  std::map<NodeNumber, uint64_t> overflowed_;
  size_t bytes_ = 0;
  uint64_t seconds_ = 0;
};

}  // namespace quoris::server
