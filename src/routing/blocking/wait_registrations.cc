#include "routing/blocking/wait_registrations.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::server {
namespace {

size_t registration_bytes(std::string_view key) {
  constexpr size_t kMapNodeBytes = 96;
  return kMapNodeBytes + key.size();
}

}  // namespace

void WaitRegistrations::add(DbIndex db, std::string_view key, NodeNumber node, size_t memory_max) {
  const size_t bytes_max = QUORIS_LIMIT("age: few waits are registered", memory_max, 200);
  const Name name{db, std::string(key), node};
  if (uint64_t* const renewed = keys_.find(name)) {
    *renewed = seconds_;
  } else if (bytes_ + registration_bytes(key) <= bytes_max) {
    keys_[name] = seconds_;
    bytes_ += registration_bytes(key);
    ++counts_[node];
  } else {
    QUORIS_REACHED("server: the table of waits is full");
    overflowed_[node] = {.renewed = seconds_, .bytes = bytes_};
  }
}

std::set<NodeNumber> WaitRegistrations::take(DbIndex db, std::string_view key) {
  std::set<NodeNumber> nodes;
  Name name{db, std::string(key)};
  keys_.for_each_of_key(name, [&](const Name& one, uint64_t) { nodes.insert(one.node); });
  for (const NodeNumber node : nodes) {
    name.node = node;
    keys_.erase(name);
    note_erased(name);
  }
  for (const auto& [node, overflow] : overflowed_) nodes.insert(node);
  return nodes;
}

std::vector<std::string> WaitRegistrations::keys_in(DbIndex db) const {
  std::set<std::string> keys;
  keys_.for_each_in(db, [&](const Name& name) { keys.insert(name.key); });
  return {keys.begin(), keys.end()};
}

void WaitRegistrations::note_erased(const Name& name) {
  bytes_ -= registration_bytes(name.key);
  if (--counts_[name.node] == 0) counts_.erase(name.node);
}

void WaitRegistrations::clear() {
  keys_ = {};
  counts_.clear();
  overflowed_.clear();
  leases_.clear();
  bytes_ = 0;
}

// --- leases -------------------------------------------------------------------------------------

// A generation costs a poll for each live registration. It drops more than that many obsolete ones,
// so a node whose clients only wait never needs one.
bool WaitRegistrations::needs_generation(NodeNumber node, uint64_t queues, uint64_t entries) const {
  const auto lease = leases_.find(node);
  if (lease == leases_.end()) return true;
  if (seconds_ < lease->second.began + ttl_seconds_) return false;
  const auto overflow = overflowed_.find(node);
  if (overflow != overflowed_.end() && 2 * bytes_ < overflow->second.bytes) return true;
  const auto count = counts_.find(node);
  return std::max(entries, count == counts_.end() ? 0 : count->second) > 2 * queues;
}

const WaitRegistrations::Lease& WaitRegistrations::renew(NodeNumber node, uint64_t queues,
                                                         uint64_t entries) {
  if (needs_generation(node, queues, entries)) {
    leases_[node] = {.generation = ++last_generation_, .began = seconds_};
  }
  Lease& lease = leases_[node];
  lease.renewed = seconds_;
  return lease;
}

WaitRegistrations::Lease* WaitRegistrations::lease_of(NodeNumber node) {
  const auto lease = leases_.find(node);
  return lease == leases_.end() ? nullptr : &lease->second;
}

void WaitRegistrations::skip_notice() {
  for (auto& [node, lease] : leases_) ++lease.notices;
}

// --- expiry -------------------------------------------------------------------------------------

bool WaitRegistrations::may_expire(NodeNumber node) const {
  const auto lease = leases_.find(node);
  return lease == leases_.end() || seconds_ == lease->second.began + ttl_seconds_;
}

bool WaitRegistrations::is_expired(NodeNumber node, uint64_t renewed) const {
  if (QUORIS_PLANTED("age: abandoned waits stay registered")) return false;
  const auto lease = leases_.find(node);
  if (lease == leases_.end()) return seconds_ >= renewed + ttl_seconds_;
  return renewed < lease->second.began && seconds_ >= lease->second.began + ttl_seconds_;
}

void WaitRegistrations::age() {
  ++seconds_;
  std::erase_if(leases_,
                [&](const auto& one) { return seconds_ >= one.second.renewed + ttl_seconds_; });
  std::erase_if(overflowed_,
                [&](const auto& one) { return is_expired(one.first, one.second.renewed); });
  if (std::ranges::none_of(counts_, [&](const auto& one) { return may_expire(one.first); })) return;
  keys_.erase_if([&](const Name& name, uint64_t renewed) {
    if (!is_expired(name.node, renewed)) return false;
    note_erased(name);
    return true;
  });
}

}  // namespace quoris::server
