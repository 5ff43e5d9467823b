#include "routing/fsync_reports.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/field_codec.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/shared_data.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

struct ReplicaPosition {
  PartitionIndex partition{0};
  Epoch epoch{0};
  bool is_primary = false;
  member::Position position;

  static constexpr FieldList<&ReplicaPosition::partition, &ReplicaPosition::epoch,
                             &ReplicaPosition::is_primary, &ReplicaPosition::position>
      kFields{};
};

struct FsyncReport {
  NodeNumber node{0};
  bool is_durable = false;  // false if the node keeps no log or its disk is failing
  std::vector<ReplicaPosition> replicas;

  static constexpr FieldList<&FsyncReport::node, &FsyncReport::is_durable, &FsyncReport::replicas>
      kFields{};
};

std::vector<ReplicaPosition> replica_positions(Runtime& runtime) {
  const member::Replication& replication = *runtime.replication();
  std::vector<ReplicaPosition> positions;
  if (!replication.has_begun()) return positions;
  for (size_t i = 0; i < runtime.partitions(); ++i) {
    const PartitionIndex partition{static_cast<uint16_t>(i)};
    const member::LocalReplica replica = replication.replica(partition);
    const bool is_replica =
        std::ranges::count(replica.entry.replicas, runtime.cluster()->number()) > 0;
    if (!replica.is_complete || !(is_replica || replica.is_led)) continue;
    positions.push_back({.partition = partition,
                         .epoch = replica.entry.epoch,
                         .is_primary = replica.is_led,
                         .position = replica.position});
  }
  return positions;
}

}  // namespace

FsyncTally::FsyncTally(const topology::ClusterMap& map,
                       const std::vector<PartitionIndex>& partitions) {
  for (const PartitionIndex partition : partitions) {
    targets_[partition].epoch_min = map.partitions[raw(partition)].epoch;
  }
}

AckCount FsyncTally::count(const std::vector<std::string>& answers) {
  std::vector<FsyncReport> reports;
  for (const std::string& answer : answers) {
    if (auto report = decode_fields<FsyncReport>(answer)) reports.push_back(std::move(*report));
  }
  const auto for_each_replica = [&](const auto& visit) {
    for (const FsyncReport& report : reports) {
      for (const ReplicaPosition& replica : report.replicas) {
        const auto found = targets_.find(replica.partition);
        if (found != targets_.end()) visit(found->second, replica, report.is_durable);
      }
    }
  };
  // Positions of different epochs cannot be compared, so a new epoch sets a new target.
  for_each_replica([](Target& target, const ReplicaPosition& replica, bool /*is_durable*/) {
    if (!replica.is_primary || replica.epoch < target.epoch_min) return;
    if (target.position && target.position->synced >= replica.position.synced) return;
    target.position = replica.position;
  });
  for (auto& [partition, target] : targets_) target.synced = {};
  for_each_replica([](Target& target, const ReplicaPosition& replica, bool is_durable) {
    if (!is_durable || !target.position || replica.position.synced != target.position->synced ||
        replica.position.count < target.position->count) {
      return;
    }
    ++(replica.is_primary ? target.synced.primaries : target.synced.replicas);
  });
  AckCount fewest{.primaries = 1, .replicas = std::numeric_limits<int64_t>::max()};
  for (const auto& [partition, target] : targets_) {
    fewest.primaries = std::min(fewest.primaries, target.synced.primaries);
    fewest.replicas = std::min(fewest.replicas, target.synced.replicas);
  }
  return targets_.empty() ? AckCount{} : fewest;
}

void answer_fsync(Runtime& runtime, Storage& storage, SharedData& shared,
                  const member::Notification& question) {
  FsyncReport report{.node = runtime.cluster()->number(), .replicas = replica_positions(runtime)};
  storage.durability().sync([&node_queries = shared.node_queries(), question,
                             report = std::move(report)](bool is_durable) mutable {
    report.is_durable = is_durable;
    node_queries.answer(question, encode_fields(report));
  });
}

}  // namespace quoris::server
