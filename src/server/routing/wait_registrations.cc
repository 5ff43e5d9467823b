#include "server/routing/wait_registrations.h"

#include "base/fault_point.h"

namespace quoris::server {
namespace {

size_t registration_bytes(std::string_view key) {
  constexpr size_t kMapNodeBytes = 96;
  return kMapNodeBytes + key.size();
}

}  // namespace

void WaitRegistrations::add(DbIndex db, std::string_view key, NodeNumber node, size_t memory_max) {
  const size_t bytes_max = QUORIS_LIMIT("age: few waits are registered", memory_max, 200);
  if (const auto known = keys_.find(Name(db, key, node)); known != keys_.end()) {
    known->second = seconds_;
  } else if (bytes_ + registration_bytes(key) <= bytes_max) {
    keys_.emplace(Name(db, key, node), seconds_);
    bytes_ += registration_bytes(key);
  } else {
    QUORIS_REACHED("server: the table of waits is full");
    overflowed_[node] = seconds_;
  }
}

std::set<NodeNumber> WaitRegistrations::take(DbIndex db, std::string_view key) {
  std::set<NodeNumber> nodes;
  for (const auto& [node, renewed] : overflowed_) nodes.insert(node);
  for (auto next = keys_.lower_bound(Name(db, key, NodeNumber{0})); next != keys_.end();
       next = keys_.erase(next)) {
    const auto& [next_db, next_key, node] = next->first;
    if (next_db != db || next_key != key) break;
    nodes.insert(node);
    bytes_ -= registration_bytes(key);
  }
  return nodes;
}

std::vector<std::string> WaitRegistrations::keys_in(DbIndex db) const {
  std::vector<std::string> keys;
  for (auto next = keys_.lower_bound(Name(db, "", NodeNumber{0}));
       next != keys_.end() && std::get<DbIndex>(next->first) == db; ++next) {
    const auto& key = std::get<std::string>(next->first);
    if (keys.empty() || keys.back() != key) keys.push_back(key);
  }
  return keys;
}

void WaitRegistrations::age(uint64_t ttl_seconds) {
  ++seconds_;
  const auto is_expired = [&](const auto& one) { return seconds_ >= one.second + ttl_seconds; };
  std::erase_if(overflowed_, is_expired);
  std::erase_if(keys_, [&](const auto& one) {
    if (!is_expired(one)) return false;
    bytes_ -= registration_bytes(std::get<std::string>(one.first));
    return true;
  });
}

}  // namespace quoris::server
