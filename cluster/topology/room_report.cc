#include "cluster/topology/room_report.h"

#include <algorithm>
#include <functional>

#include "base/planted.h"

namespace quoris::topology {

DataSize& DataSize::operator+=(const DataSize& other) {
  memory += other.memory;
  unevictable += other.unevictable;
  snapshot += other.snapshot;
  return *this;
}

DataSize DataSize::divided_by(uint64_t parts) const {
  if (parts == 0) return {};
  return {
      .memory = memory / parts, .unevictable = unevictable / parts, .snapshot = snapshot / parts};
}

void RoomReport::set_sizes(std::vector<SizedReplica> replicas) {
  constexpr uint64_t kNoiseBytes = 16 << 10;
  unusual.clear();
  std::ranges::stable_sort(replicas, {}, [](const SizedReplica& one) { return one.size.memory; });
  const DataSize median = replicas.empty() ? DataSize() : replicas[replicas.size() / 2].size;
  const auto deviation = [&median](const SizedReplica& one) {
    const auto apart = [](uint64_t a, uint64_t b) { return std::max(a, b) - std::min(a, b); };
    return std::max(apart(one.size.memory, median.memory),
                    apart(one.size.unevictable, median.unevictable));
  };
  std::ranges::stable_sort(replicas, std::greater(), deviation);
  // Among few replicas, a sixteenth of one would be a large part of a receiver's margin.
  const uint64_t tolerance =
      kNoiseBytes + median.memory * std::min<uint64_t>(replicas.size(), 32) / 512;
  DataSize rest;
  for (const SizedReplica& one : replicas) {
    if (unusual.size() < kUnusualReplicasMax && deviation(one) > tolerance &&
        !QUORIS_PLANTED("healing: all partitions count as average")) {
      unusual.push_back(one);
    } else {
      rest += one.size;
    }
  }
  usual = rest.divided_by(replicas.size() - unusual.size());
}

DataSize RoomReport::size_of(PartitionIndex partition) const {
  const auto listed = std::ranges::find(unusual, partition, &SizedReplica::partition);
  return listed == unusual.end() ? usual : listed->size;
}

bool has_outgrown(uint64_t reported_bytes, uint64_t bytes) {
  // Less data fits into any node's working memory, and less growth is within the estimate's error.
  constexpr uint64_t kCheckedBytesMin = 4 << 20;
  constexpr uint64_t kGrowthDivisor = 128;
  return bytes > std::max(kCheckedBytesMin, reported_bytes + reported_bytes / kGrowthDivisor) &&
         !QUORIS_PLANTED("healing: grown data is reported late");
}

uint64_t disk_space_for(uint64_t snapshot_bytes) {
  // The reserve is a tenth of the volume (src/server/storage/disk_space.h).
  return 2 * snapshot_bytes + std::clamp<uint64_t>(snapshot_bytes / 4, 256 << 10, 64 << 20);
}

}  // namespace quoris::topology
