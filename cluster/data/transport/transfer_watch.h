// TransferWatch: follows the large items that move between nodes or to the disk.
//
// While they move, it pauses the timeouts of the requests that may wait behind them, and makes
// further large writes wait for room. A peer or a disk that stalls is not waited for, and a
// replica that holds back a much faster majority is reported, so that it becomes degraded.
// docs/internals/load.md, "Large values".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "cluster/data/transport/busy_watch.h"

namespace quoris::data {

class TransferWatch {
 public:
  TransferWatch(const ReplicatorParts& parts, const topology::ClusterMap& map, Peers& peers,
                const BusyWatch& busy)
      : parts_(parts), map_(map), peers_(peers), busy_(busy) {}

  // Called for each batch of mutations above kLargeItemBytes.
  void on_large_batch(size_t bytes);
  void on_notice(NodeNumber from, const TransferNotice& notice);

  // Call it after the log's part of the turn.
  void end_turn() {
    if (!unsynced_.empty()) follow_log();
  }

  void tick();

  // Returns true if the node has lately moved a large item that takes more than a tick.
  [[nodiscard]] bool is_active(NodeNumber node) const;

  [[nodiscard]] bool is_any_active() const { return is_any_active_; }

  // Returns the peers whose link has moved a part of such an item in the last tick.
  [[nodiscard]] const std::vector<NodeNumber>& moving_links() const { return moving_links_; }

  // Returns the replicas that hold back an idle majority, or would if they were not degraded.
  [[nodiscard]] const std::vector<NodeNumber>& bottlenecks() const { return bottlenecks_; }

  [[nodiscard]] bool is_responsive(NodeNumber node) const;
  // Returns how much to extend the timeouts of the partition's requests at `level` in this tick.
  [[nodiscard]] uint64_t paused_us(const topology::Partition& entry, Level level) const;

  // Returns false if has_room() is certain to return true.
  [[nodiscard]] bool may_lack_room() const { return may_lack_room_; }

  // Returns false if a write request of this size has to wait for earlier large changes.
  [[nodiscard]] bool has_room(const topology::Partition& entry, size_t request_bytes) const;

 private:
  // Times are those of BusyWatch::working_us().
  struct PeerTransfer {
    uint64_t active_until_us = 0;
    uint64_t moved_us = 0;          // when the transfer last advanced, or had a reason not to
    bool was_transferring = false;  // at the last tick
    bool is_stalled = false;
    uint64_t bottleneck_us = 0;  // evidence that the peer is a bottleneck
  };

  struct LoggedBatch {
    uint64_t position = 0;  // 0 until its turn has ended
    size_t bytes = 0;
    uint64_t due_us = 0;  // a disk that has not synced it by then has stalled
  };

  void follow_log();
  void follow_peer(NodeNumber node, Peers::Peer& peer);
  void judge_bottleneck(NodeNumber node, const Pipe& pipe, PeerTransfer& transfer);
  [[nodiscard]] bool has_idle_majority_without(NodeNumber node) const;
  void send_notices();
  [[nodiscard]] bool is_disk_working() const;
  [[nodiscard]] bool is_waited_for(NodeNumber node) const;

  const ReplicatorParts& parts_;
  const topology::ClusterMap& map_;
  Peers& peers_;
  const BusyWatch& busy_;
  std::map<NodeNumber, PeerTransfer> transfers_;  // an entry ends with its transfer or its member
  std::vector<NodeNumber> moving_links_;
  std::vector<NodeNumber> bottlenecks_;
  mutable bool has_delayed_write_ = false;  // a replica lacked room since the last tick
  std::deque<LoggedBatch> unsynced_;
  size_t unsynced_bytes_ = 0;
  uint64_t now_us_ = 0;           // at the last tick
  uint64_t active_until_us_ = 0;  // of this node
  uint64_t noticed_us_ = 0;
  bool awaits_disk_ = false;
  bool is_any_active_ = false;
  bool may_lack_room_ = false;
};

}  // namespace quoris::data
