// WAITAOF in a cluster: finds out which replicas have fsynced a client's writes.
//
// A node notes the positions of its replicas, fsyncs its log, and then reports these positions. The
// first position that a partition's primary reports is the target: it includes every write that was
// confirmed before. A replica counts if it has fsynced that position in the same epoch.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/member/contract/stats.h"
#include "cluster/member/notification.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::server {

class Runtime;
class SharedData;
class Storage;

// How many replicas have a client's writes, in the partition that has the fewest.
struct AckCount {
  int64_t primaries = 0;  // 0 or 1; WAIT does not use it
  int64_t replicas = 0;
};

// Counts the reports for one WAITAOF, over several rounds of queries. Pure.
class FsyncTally {
 public:
  // Starts a tally for the client's writes to `partitions`. REQUIRES: a quorum of each partition
  // has confirmed those writes, and `map` was read after that.
  FsyncTally(const topology::ClusterMap& map, const std::vector<PartitionIndex>& partitions);

  // Adds one round of reports, one per node, and returns how many replicas have fsynced the writes.
  [[nodiscard]] AckCount count(const std::vector<std::string>& answers);

 private:
  struct Target {
    Epoch epoch_min{0};  // the primary of an earlier epoch may lack the writes
    std::optional<member::Position> position;
    AckCount synced;
  };

  std::map<PartitionIndex, Target> targets_;
};

// Answers another node's WAITAOF query: fsyncs the log, then reports the replicas' positions.
void answer_fsync(Runtime& runtime, Storage& storage, SharedData& shared,
                  const member::Notification& question);

}  // namespace quoris::server
