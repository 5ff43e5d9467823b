// ResyncScheduler: decides when the resyncs of all partitions run, and how fast.
//
// Resyncs run in slices between the requests of clients, and partitions take turns. They use all
// idle time, and about a quarter of the CPU time while clients keep the node busy. Only a few
// resyncs to one node run at a time; the others wait in a queue.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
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

  // Called for each client command on this node.
  void note_command() { has_command_ = true; }

  // Returns false while clients have precedence. The scheduler then asks for another turn.
  [[nodiscard]] bool request_slice();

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

  void track_clients();
  // Returns the CPU time since the last call in this busy period.
  [[nodiscard]] int64_t take_cpu_ns();
  void run_slices(PartitionSet& advanced);

  const ReplicatorParts& parts_;
  const Peers& peers_;
  const Partitions& partitions_;
  std::map<NodeNumber, Target> targets_;
  std::deque<PartitionIndex> working_;
  std::vector<bool> is_working_;  // whether each partition is in `working_`
  bool has_work_ = false;
  bool has_command_ = false;  // since the last run()
  uint8_t busy_turns_ = 0;    // the node is idle after this many turns without a command
  uint8_t client_ticks_ = 0;  // slices stay small for this many ticks
  int64_t credit_ns_ = 0;     // the CPU time that resyncs may use while the node is busy
  std::optional<uint64_t> cpu_ns_;
};

}  // namespace quoris::data
