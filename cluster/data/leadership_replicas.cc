// Leadership: which replicas count for min-replicas-to-write.
#include <algorithm>

#include "base/planted.h"
#include "cluster/data/leadership.h"

namespace quoris::data {

namespace {

// Every epoch begins with all replicas out of sync. Those with intact data count for this long, so
// that a change of epoch refuses no writes. Longer: one that does not return counts for longer.
constexpr uint64_t kRejoinUs = 1'000'000;

}  // namespace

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
