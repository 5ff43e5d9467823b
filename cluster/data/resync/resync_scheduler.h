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
#include "cluster/data/transport/peers.h"

namespace quoris::data {

class ResyncScheduler {
 public:
  ResyncScheduler(const ReplicatorParts& parts, const Peers& peers, const Partitions& partitions,
                  uint16_t capacity)
      : parts_(parts), peers_(peers), partitions_(partitions), is_working_(capacity) {}

  // --- how many run -----------------------------------------------------------------------------
  [[nodiscard]] bool may_begin_resync(NodeNumber to);

  void note_resync(PartitionIndex partition, NodeNumber to) {
    targets_[to].begun.insert(partition);
  }

  // Queues a resync. ResyncSender::begin_requested_resync() is called when it may begin.
  void queue_resync(PartitionIndex partition, NodeNumber to);
  void begin_queued();
  [[nodiscard]] size_t queued() const;

  void forget(NodeNumber node) { targets_.erase(node); }

  // --- how fast they run ------------------------------------------------------------------------
  // Schedules calls of Partition::work() until the partition has no work left.
  void note_work(PartitionIndex partition);

  // Counts a client command on this node. Resyncs slow down while clients are active.
  void note_command() { ++commands_; }

  // Returns false while resyncs are paused to leave time for clients.
  [[nodiscard]] bool may_resync() const { return pause_us_ == 0 || lookups_left_ > 0; }

  // Charges resync work, measured in key lookups, to the current budget.
  void note_resync_work(size_t lookups);
  // Returns how many bytes of values a resync may send at a time.
  [[nodiscard]] size_t slice_bytes() const;

  void tick();
  // Does the work of one turn, and adds the partitions that made progress to `advanced`.
  void run(PartitionSet& advanced);

  [[nodiscard]] bool has_work() const { return has_work_; }

 private:
  struct Target {
    std::deque<PartitionIndex> queued;
    std::set<PartitionIndex> begun;  // resyncs that were started; some may have ended since
  };

  [[nodiscard]] size_t slice_lookups() const;

  const ReplicatorParts& parts_;
  const Peers& peers_;
  const Partitions& partitions_;
  std::map<NodeNumber, Target> targets_;
  std::deque<PartitionIndex> working_;
  std::vector<bool> is_working_;  // whether each partition is in `working_`
  bool has_work_ = false;
  uint32_t commands_ = 0;  // client commands since the last tick
  uint64_t pause_us_ = 0;  // the pause after each slice of work; 0 if no clients are active
  uint64_t next_slice_us_ = 0;
  size_t lookups_left_ = 0;  // the remaining budget of the current slice of work
};

}  // namespace quoris::data
