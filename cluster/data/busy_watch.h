// BusyWatch: what busy nodes mean for requests. A node is busy while a long command holds its event
// loop, and blocked once a script has run past busy-reply-threshold.
// docs/protocol.md, "Busy nodes".
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/data/peers.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

using member::Withdrawal;

class BusyWatch {
 public:
  BusyWatch(const ReplicatorParts& parts, const topology::ClusterMap& map, Peers& peers)
      : parts_(parts), map_(map), peers_(peers) {}

  // The clock of request timeouts, which stands still while this node is busy.
  [[nodiscard]] uint64_t working_us() const {
    return parts_.busy == nullptr ? parts_.now_us() : parts_.busy->working_us();
  }

  [[nodiscard]] bool is_any_busy() const;
  // Returns true if the node is running a long command and has not lost its partitions.
  [[nodiscard]] bool is_busy(NodeNumber node) const;
  // Returns the time since the last tick if a busy node holds up the partition's requests, else 0.
  // `is_reachable`: requests can be sent to its primary.
  [[nodiscard]] uint64_t paused_us(const topology::Partition& entry, bool is_reachable) const;
  // Returns true if a script blocks a node that the partition's requests at this level need.
  [[nodiscard]] bool is_blocked(const topology::Partition& entry, Level level) const;

  // Asks blocked nodes to refuse the requests that they have not read yet.
  void tick();
  // Promises another node to refuse its unread requests. Returns nothing if the withdrawal names
  // other processes. May be called while a request runs.
  [[nodiscard]] std::optional<Withdrawal> grant(NodeNumber from, Withdrawal withdrawal);

 private:
  const ReplicatorParts& parts_;
  const topology::ClusterMap& map_;
  Peers& peers_;
  uint64_t ticked_us_ = 0;  // by working_us()
  uint64_t tick_us_ = 0;    // between the last two ticks
};

}  // namespace quoris::data
