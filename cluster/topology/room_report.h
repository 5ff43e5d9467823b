// RoomReport: the sizes of a node's replicas, and its limits. All figures are in bytes.
//
// It travels in each health report, so it lists only the replicas of an unusual size. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::topology {

// Stands for no limit, and leaves room for percentages.
inline constexpr uint64_t kUnlimitedRoom = uint64_t{1} << 50;

// Keeps a report within one packet.
inline constexpr size_t kUnusualReplicasMax = 32;

struct DataSize {
  uint64_t memory = 0;  // with its share of the search indexes
  uint64_t unevictable = 0;
  uint64_t snapshot = 0;

  DataSize& operator+=(const DataSize& other);
  [[nodiscard]] DataSize divided_by(uint64_t parts) const;

  static constexpr FieldList<&DataSize::memory, &DataSize::unevictable, &DataSize::snapshot>
      kFields{};
};

struct SizedReplica {
  PartitionIndex partition{0};
  DataSize size{};

  static constexpr FieldList<&SizedReplica::partition, &SizedReplica::size> kFields{};
};

// The unevictable size of the largest key group (group_fit.h).
struct LargestGroup {
  uint64_t rules = 0;  // a digest of those with which it was measured
  uint64_t bytes = 0;

  static constexpr FieldList<&LargestGroup::rules, &LargestGroup::bytes> kFields{};
};

struct RoomReport {
  uint64_t memory_limit = kUnlimitedRoom;  // of the data
  uint64_t disk_limit = kUnlimitedRoom;    // the space that the node has or uses
  uint64_t overhead = 0;                   // counts against the limit, but is in no partition
  uint64_t stored = 0;                     // the memory of all partitions
  uint64_t split_shortage = 0;             // the memory that it lacks to prepare a split
  bool evicts = false;
  bool has_stopped_replicas = false;
  bool has_joined_recently = false;  // and has received much, so it may precede a departure
  uint32_t partitions = 1;           // of the cluster, when the sizes were measured
  DataSize usual{};                  // the mean of the replicas that are not listed
  std::vector<SizedReplica> unusual{};
  std::optional<LargestGroup> largest_group{};

  void set_sizes(std::vector<SizedReplica> replicas);
  [[nodiscard]] DataSize size_of(PartitionIndex partition) const;

  static constexpr FieldList<
      &RoomReport::memory_limit, &RoomReport::disk_limit, &RoomReport::overhead,
      &RoomReport::stored, &RoomReport::split_shortage, &RoomReport::evicts,
      &RoomReport::has_stopped_replicas, &RoomReport::has_joined_recently, &RoomReport::partitions,
      &RoomReport::usual, &RoomReport::unusual, &RoomReport::largest_group>
      kFields{};
};

// Returns true if a node's data has grown so much that a report of it must be replaced at once.
[[nodiscard]] bool has_outgrown(uint64_t reported_bytes, uint64_t bytes);

// Returns the space for two snapshots of this size, and for the reserve.
[[nodiscard]] uint64_t disk_space_for(uint64_t snapshot_bytes);

}  // namespace quoris::topology
