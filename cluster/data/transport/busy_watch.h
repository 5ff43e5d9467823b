// BusyWatch: decides whether a request waits for a busy node or fails with -BUSY. A node is busy
// while a long command holds its event loop, and blocked once a script has run past
// busy-reply-threshold.
// docs/internals/load.md, "Busy nodes".
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/data/transport/peers.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Withdrawal;

// Names the request that runs in this scope, so that it can be accused. `busy` may be null.
class RunningRequestScope {
 public:
  RunningRequestScope(member::BusyPeers* busy, NodeNumber from, uint64_t id) : busy_(busy) {
    if (busy_ != nullptr) busy_->begin_request({.id = id, .coordinator = from});
  }

  ~RunningRequestScope() {
    if (busy_ != nullptr) busy_->end_request();
  }

  RunningRequestScope(const RunningRequestScope&) = delete;
  RunningRequestScope& operator=(const RunningRequestScope&) = delete;

 private:
  member::BusyPeers* busy_;
};

class BusyWatch {
 public:
  BusyWatch(const ReplicatorParts& parts, const topology::ClusterMap& map, Peers& peers)
      : parts_(parts), map_(map), peers_(peers) {}

  // Returns the time for request timeouts. This clock is paused while this node is busy.
  [[nodiscard]] uint64_t working_us() const {
    return parts_.busy == nullptr ? parts_.now_us() : parts_.busy->working_us();
  }

  // Returns the total time that this node has been busy, during which working_us() stood still.
  [[nodiscard]] uint64_t busy_us() const {
    return parts_.busy == nullptr ? 0 : parts_.busy->busy_us();
  }

  // Returns the time between the last two ticks.
  [[nodiscard]] uint64_t tick_us() const { return tick_us_; }

  [[nodiscard]] bool is_any_busy() const;
  // Returns true if the node is running a long command and has not lost its partitions.
  [[nodiscard]] bool is_busy(NodeNumber node) const;
  // Returns true if the map has the node as DOWN or STALE, or no longer has it.
  [[nodiscard]] bool has_failed(NodeNumber node) const;
  // Returns true if the node's long command is a script.
  [[nodiscard]] bool runs_script(NodeNumber node) const;
  // Returns how much to extend request timeouts: the time since the last tick if the partition
  // needs a busy node, otherwise 0. `is_reachable` says whether its primary can be reached.
  [[nodiscard]] uint64_t paused_us(const topology::Partition& entry, bool is_reachable) const;
  // Returns true if a long script blocks a node that the partition needs to satisfy `level`.
  [[nodiscard]] bool is_blocked(const topology::Partition& entry, Level level) const;

  // Asks blocked nodes to refuse the requests that they have not read yet.
  void tick();
  // Grants a coordinator's request to cancel what it has sent and this node has not read yet.
  // Returns nothing if either node has restarted since. May be called while a request runs.
  [[nodiscard]] std::optional<Withdrawal> grant(NodeNumber from, Withdrawal withdrawal);

 private:
  const ReplicatorParts& parts_;
  const topology::ClusterMap& map_;
  Peers& peers_;
  uint64_t ticked_us_ = 0;  // the time of the last tick, by working_us()
  uint64_t tick_us_ = 0;    // the time between the last two ticks
};

}  // namespace quoris::data
