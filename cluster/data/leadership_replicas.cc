// Leadership: which replicas are in sync, and which count for min-replicas-to-write.
#include <algorithm>

#include "base/planted.h"
#include "cluster/data/leadership.h"

namespace quoris::data {

namespace {

// Every epoch begins with all replicas out of sync. Those with intact data count for this long, so
// that a change of epoch refuses no writes. Longer: one that does not return counts for longer.
constexpr uint64_t kRejoinUs = 1'000'000;

// A replica that owes acknowledgements and has given none for this long is stuck: its disk fails or
// stalls. Shorter: a slow fsync refuses writes at ALL. Longer: more of them end as uncertain.
constexpr uint64_t kOwingMaxUs = 1'000'000;

}  // namespace

std::optional<uint64_t> Leadership::lag_of(NodeNumber node) const {
  const auto found = followers_.find(node);
  if (found == followers_.end() || !found->second.is_in_line) return std::nullopt;
  const uint64_t all = copy_.mark().place.count + 1;
  return all - std::min(all, found->second.acknowledged);
}

uint64_t Leadership::lacking_at(NodeNumber node) const {
  const auto found = followers_.find(node);
  const bool is_known = found != followers_.end() && found->second.known;
  const uint64_t count = copy_.mark().place.count;
  return count - std::min(count, is_known ? *found->second.known : first_);
}

bool Leadership::are_in_line() const {
  const auto is_in_line = [this](NodeNumber node) { return lag_of(node).has_value(); };
  return std::ranges::all_of(entry_.replicas, is_in_line) &&
         std::ranges::all_of(entry_.future, is_in_line);
}

bool Leadership::is_complete() const { return is_active() && are_in_line(); }

// Whether an in-sync replica has stopped acknowledging. A full send queue explains the delay.
bool Leadership::is_stuck(NodeNumber node) const {
  const Follower& follower = followers_.at(node);
  return follower.acknowledged <= copy_.mark().place.count &&
         around_.now_us() > follower.owes_since_us + kOwingMaxUs &&
         (node == around_.self() || around_.has_room(node));
}

bool Leadership::is_here(NodeNumber node) const {
  return lag_of(node) && (node == around_.self() || around_.is_linked(node)) && !is_stuck(node);
}

bool Leadership::are_here(const std::vector<NodeNumber>& nodes) const {
  return std::ranges::all_of(nodes, [this](NodeNumber node) { return is_here(node); });
}

size_t Leadership::spare_replicas() const {
  const auto in_sync = static_cast<size_t>(
      std::ranges::count_if(entry_.replicas, [this](NodeNumber node) { return is_here(node); }));
  return in_sync - std::min(in_sync, entry_.replicas.size() / 2 + 1);
}

bool Leadership::has_all_copies() const {
  return are_here(entry_.replicas) && are_here(entry_.future);
}

// Those of newcomers are needed once they count: until then a move stops nothing.
bool Leadership::can_write_all() const {
  return are_here(entry_.replicas) && (!newcomers_count_ || are_here(entry_.future));
}

size_t Leadership::good_replicas(uint64_t lag_max_us) const {
  return static_cast<size_t>(std::ranges::count_if(entry_.replicas, [&](NodeNumber node) {
    return node != around_.self() && is_good_replica(node, lag_max_us);
  }));
}

bool Leadership::is_good_replica(NodeNumber node, uint64_t lag_max_us) const {
  if (QUORIS_PLANTED("data: a lost replica counts for min-replicas-to-write")) return true;
  if (!around_.is_linked(node)) return false;
  if (const std::optional<uint64_t> lag = lag_of(node)) {
    return *lag == 0 || around_.now_us() <= followers_.at(node).owes_since_us + lag_max_us;
  }
  const bool has_fallen_out = acknowledged_by(node) > 0;
  if (has_fallen_out || around_.now_us() > began_us_ + kRejoinUs) return false;
  if (const auto standing = standings_.find(node); standing != standings_.end()) {
    return standing->second.mark.is_whole();
  }
  return topology::can_be_primary(around_.map(), node);
}

}  // namespace quoris::data
