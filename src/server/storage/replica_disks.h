// ReplicaDisks: which members have full disks, and what that means for each partition.
//
// A member without room notifies all others at once, because gossip is slower than a fast writer,
// and repeats that every second. A report lapses, so a lost notification does no lasting harm.
// Nothing is sent or computed once all disks have had room for the life of a report.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "server/storage/disk_level.h"

namespace quoris::member {
struct Notification;
}  // namespace quoris::member

namespace quoris::server {

class Runtime;

// REQUIRES, for the calls that change it: the runtime has the replication.
class ReplicaDisks {
 public:
  explicit ReplicaDisks(Runtime& runtime) : runtime_(runtime) {}

  // Called when this node's level changes, and once a second.
  void announce(DiskLevel own);

  void receive(const member::Notification& notification);

  // Returns the best level that a majority of the partition's replicas has.
  [[nodiscard]] DiskLevel level_of(PartitionIndex partition) const {
    return raw(partition) < levels_.size() ? levels_[raw(partition)] : worst_;
  }

  // Returns the worst level of any partition.
  [[nodiscard]] DiskLevel worst() const { return worst_; }

  // The same, among the partitions with a replica on this node.
  [[nodiscard]] DiskLevel worst_here() const { return worst_here_; }

  // Returns true if another primary could take writes that this node has to refuse.
  [[nodiscard]] bool should_hand_over() const { return should_hand_over_; }

 private:
  struct Report {
    DiskLevel level = DiskLevel::has_room;
    uint64_t until_ns = 0;
    BootNumber boot{0};  // a later process reports nothing if it starts with room
  };

  void update();

  Runtime& runtime_;
  DiskLevel own_ = DiskLevel::has_room;
  std::map<NodeNumber, Report> reports_;  // at most one per member
  std::vector<DiskLevel> levels_;         // by partition; empty while all disks have room
  DiskLevel worst_ = DiskLevel::has_room;
  DiskLevel worst_here_ = DiskLevel::has_room;
  bool should_hand_over_ = false;
};

}  // namespace quoris::server
