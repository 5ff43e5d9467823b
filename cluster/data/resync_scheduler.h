// ResyncScheduler: decides when the resyncs of all partitions run, and how fast.
//
// Resyncs run in slices between the requests of clients, and partitions take turns. While clients
// are active the slices are smaller, and each is followed by a pause. Only a few resyncs to one
// node run at a time; the others wait in a queue.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "cluster/data/partition_set.h"
#include "cluster/data/peers.h"

namespace quoris::data {

class ResyncScheduler {
 public:
  ResyncScheduler(const ReplicatorParts& parts, const Peers& peers, const Partitions& partitions,
                  uint16_t count)
      : parts_(parts), peers_(peers), partitions_(partitions), is_working_(count) {}

  // --- how many run -----------------------------------------------------------------------------
  [[nodiscard]] bool may_begin_resync(NodeNumber to);

  void note_resync(PartitionIndex partition, NodeNumber to) {
    targets_[to].begun.insert(partition);
  }

  // ResyncSender::begin_requested_resync() is called when the resync may begin.
  void queue_resync(PartitionIndex partition, NodeNumber to);
  void begin_queued();
  [[nodiscard]] size_t queued() const;

  void forget(NodeNumber node) { targets_.erase(node); }

  // --- how fast they run ------------------------------------------------------------------------
  // Partition::work() is called from this turn on, until the partition has no work left.
  void note_work(PartitionIndex partition);

  // A client's command has run on this node.
  void note_command() { ++commands_; }

  // False during the pause after a slice.
  [[nodiscard]] bool may_resync() const { return pause_us_ == 0 || lookups_left_ > 0; }

  // A resync has done work that costs this many key lookups.
  void note_resync_work(size_t lookups);
  // The bytes of values that one slice sends.
  [[nodiscard]] size_t slice_bytes() const;

  void tick();
  // Does the work of one turn, and adds the partitions that made progress to `advanced`.
  void run(PartitionSet& advanced);

  [[nodiscard]] bool has_work() const { return has_work_; }

 private:
  struct Target {
    std::deque<PartitionIndex> queued;
    std::set<PartitionIndex> begun;  // some of them may have ended
  };

  [[nodiscard]] size_t slice_lookups() const;

  const ReplicatorParts& parts_;
  const Peers& peers_;
  const Partitions& partitions_;
  std::map<NodeNumber, Target> targets_;
  std::deque<PartitionIndex> working_;
  std::vector<bool> is_working_;  // by partition
  bool has_work_ = false;
  uint32_t commands_ = 0;  // since the last tick
  uint64_t pause_us_ = 0;  // after each slice; 0: no clients are active
  uint64_t next_slice_us_ = 0;
  size_t lookups_left_ = 0;  // in the current slice
};

}  // namespace quoris::data
