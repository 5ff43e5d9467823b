#include "server/storage/snapshot_stagger.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

// The snapshot of a smaller store is over before it has delayed many commits.
constexpr size_t kStaggeredBytesMin = size_t{32} << 20;

std::set<NodeNumber> replica_peers(const topology::ClusterMap& map, NodeNumber self) {
  std::set<NodeNumber> peers;
  for (const topology::Partition& partition : map.partitions) {
    if (!topology::contains(partition.replicas, self)) continue;
    peers.insert(partition.replicas.begin(), partition.replicas.end());
  }
  peers.erase(self);
  return peers;
}

}  // namespace

bool SnapshotStagger::applies() const {
  return runtime_.replication() != nullptr &&
         storage_.store().memory() >=
             QUORIS_LIMIT("server: small snapshots are staggered", kStaggeredBytesMin, 0);
}

void SnapshotStagger::announce() {
  if (!applies()) return;
  const member::Member& cluster = *runtime_.cluster();
  for (const NodeNumber peer : replica_peers(cluster.map(), cluster.number())) {
    runtime_.replication()->notify(
        peer, {.kind = member::Notification::Kind::snapshot, .subject = {}, .text = {}});
  }
}

void SnapshotStagger::on_announcement() {
  peer_until_ns_ = runtime_.env().clock.monotonic_ns() + kLapseNs;
}

bool SnapshotStagger::postpones(std::function<void()> retry) {
  if (!applies()) return false;
  const Env& env = runtime_.env();
  const uint64_t now_ns = env.clock.monotonic_ns();
  if (!due_since_ns_) {
    due_since_ns_ = now_ns;
    backoff_ns_ = env.rng.below(kBackoffMaxNs);
  }
  uint64_t at_ns = std::max(*due_since_ns_, peer_until_ns_) + backoff_ns_;
  if (!QUORIS_PLANTED("server: a snapshot waits for its peers for ever")) {
    at_ns = std::min(at_ns, *due_since_ns_ + kWaitMaxNs);
  }
  if (at_ns <= now_ns) return false;
  if (now_ns < peer_until_ns_) QUORIS_REACHED("server: a snapshot waits for a peer's");
  if (std::exchange(is_retry_scheduled_, true)) return true;
  const uint64_t delay_us = (at_ns - now_ns) / kNsPerUs + 1;
  static_cast<void>(env.timers.schedule(delay_us, [this, retry = std::move(retry)] {
    is_retry_scheduled_ = false;
    runtime_.refresh_time();
    retry();
  }));
  return true;
}

}  // namespace quoris::server
