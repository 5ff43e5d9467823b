#include "routing/blocking/wait_registrations.h"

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
  const Name name{db, std::string(key), node};
  if (uint64_t* const renewed = keys_.find(name)) {
    *renewed = seconds_;
  } else if (bytes_ + registration_bytes(key) <= bytes_max) {
    keys_[name] = seconds_;
    bytes_ += registration_bytes(key);
  } else {
    QUORIS_REACHED("server: the table of waits is full");
    overflowed_[node] = seconds_;
  }
}

std::set<NodeNumber> WaitRegistrations::take(DbIndex db, std::string_view key) {
  std::set<NodeNumber> nodes;
  Name name{db, std::string(key)};
  keys_.for_each_of_key(name, [&](const Name& one, uint64_t) { nodes.insert(one.node); });
  for (const NodeNumber node : nodes) {
    name.node = node;
    keys_.erase(name);
    bytes_ -= registration_bytes(key);
  }
  for (const auto& [node, renewed] : overflowed_) nodes.insert(node);
  return nodes;
}

std::vector<std::string> WaitRegistrations::keys_in(DbIndex db) const {
  std::set<std::string> keys;
  keys_.for_each_in(db, [&](const Name& name) { keys.insert(name.key); });
  return {keys.begin(), keys.end()};
}

void WaitRegistrations::age(uint64_t ttl_seconds) {
  ++seconds_;
  const auto is_expired = [&](uint64_t renewed) { return seconds_ >= renewed + ttl_seconds; };
  std::erase_if(overflowed_, [&](const auto& one) { return is_expired(one.second); });
  keys_.erase_if([&](const Name& name, uint64_t renewed) {
    if (!is_expired(renewed)) return false;
    bytes_ -= registration_bytes(name.key);
    return true;
  });
}

}  // namespace quoris::server
