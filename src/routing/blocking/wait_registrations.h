// WaitRegistrations: at a primary, the nodes to notify when a key is filled.
//
// A registration ends when its key is filled. A wait that ends in another way sends no message. So
// a node holds a *lease*, which keeps all its registrations while it renews the lease. If most of
// them are obsolete, the lease begins a new *generation*: the node registers its keys again, and
// older registrations expire. Without a lease, each registration expires after some seconds.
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
  struct Lease {
    uint64_t generation = 0;
    uint64_t notices = 0;  // sent to the node in this generation
    uint64_t began = 0;    // now() when the generation began
    uint64_t renewed = 0;
  };

  // A registration without a lease, and a lease, last for this many calls of age().
  explicit WaitRegistrations(uint64_t ttl_seconds) : ttl_seconds_(ttl_seconds) {}

  void add(DbIndex db, std::string_view key, NodeNumber node, size_t memory_max);

  // Ends the key's registrations, and returns the nodes to notify.
  [[nodiscard]] std::set<NodeNumber> take(DbIndex db, std::string_view key);

  [[nodiscard]] std::vector<std::string> keys_in(DbIndex db) const;

  // Ends all registrations and leases.
  void clear();

  // --- leases
  // The node's clients wait in `queues` queues. `entries` counts the node's entries in the arbiter.
  const Lease& renew(NodeNumber node, uint64_t queues, uint64_t entries);
  // Returns null if the node has no lease.
  [[nodiscard]] Lease* lease_of(NodeNumber node);
  // Counts a notice that is never sent, so that all nodes poll their keys after their next check.
  void skip_notice();

  // --- expiry, which the arbiter's entries share
  // Called once a second. Visits the registrations only if some of them may have expired.
  void age();

  [[nodiscard]] uint64_t now() const { return seconds_; }

  [[nodiscard]] bool may_expire(NodeNumber node) const;
  // `renewed` is the value of now() when the node's entry was last added.
  [[nodiscard]] bool is_expired(NodeNumber node, uint64_t renewed) const;

  [[nodiscard]] size_t size() const { return keys_.size() + overflowed_.size(); }

  [[nodiscard]] size_t memory() const { return bytes_; }

 private:
  struct Name {
    DbIndex database{0};
    std::string key{};
    NodeNumber node{0};

    auto operator<=>(const Name&) const = default;
  };

  struct Overflow {
    uint64_t renewed = 0;
    size_t bytes = 0;  // of the table at that time
  };

  [[nodiscard]] bool needs_generation(NodeNumber node, uint64_t queues, uint64_t entries) const;
  void note_erased(const Name& name);

  uint64_t ttl_seconds_;
  KeyBuckets<Name, uint64_t> keys_;        // to the value of now() when each was last added
  std::map<NodeNumber, uint64_t> counts_;  // of each node's `keys_`; none is 0
  std::map<NodeNumber, Overflow> overflowed_;
  std::map<NodeNumber, Lease> leases_;
  uint64_t last_generation_ = 0;
  size_t bytes_ = 0;
  uint64_t seconds_ = 0;
};

}  // namespace quoris::server
