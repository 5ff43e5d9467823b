// CacheLosses: stands in for the operator of a cache, which needs nobody's consent to lose data.
//
// On the Raft leader, it gives up members that have lost their disks, and acknowledges old losses.
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "cluster/topology/map_change.h"

namespace quoris::server {

struct NodeView;
struct SettingValues;

// The node may evict any key, and `on-data-loss` is not `wait`.
[[nodiscard]] bool tolerates_loss(const SettingValues& values);

class CacheLosses {
 public:
  static constexpr uint64_t kNoticeNs = uint64_t{3'600} * kNsPerSecond;

  // Called `hz` times a second with the monotonic time.
  void tick(NodeView& node, uint64_t now_ns);

  [[nodiscard]] std::optional<topology::MapChange> next_change(const topology::ClusterMap& map,
                                                               uint64_t now_ns);

 private:
  uint64_t epoch_sum_ = 0;  // of the losses that `expires_ns_` covers
  uint64_t expires_ns_ = 0;
  bool is_proposing_ = false;
};

}  // namespace quoris::server
