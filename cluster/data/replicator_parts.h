// The dependencies that the node passes to a Replicator, and the Replicator's tunable limits.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "base/log.h"
#include "cluster/data/hints/hint_store.h"
#include "cluster/data/transport/messages.h"
#include "cluster/data/transport/pipe.h"
#include "cluster/member/contract/busy.h"
#include "cluster/member/contract/executor.h"
#include "cluster/member/contract/journal.h"
#include "cluster/member/contract/memory.h"
#include "store/write/outbox.h"

namespace quoris::topology {
struct ReplaceSetting;
}  // namespace quoris::topology

namespace quoris::data {

using member::Executor;
using member::Journal;

class Network {
 public:
  virtual ~Network() = default;
  // Sends a frame. Returns false if the frame is certain not to arrive.
  [[nodiscard]] virtual bool send(NodeNumber to, const Frame& frame) = 0;
};

// How finely a resync divides a partition, and how much it does at a time.
struct ResyncSizes {
  // The target number of keys per Merkle tree leaf. Smaller leaves list fewer keys per difference,
  // but need more hashes. 8 is best when one key in a hundred differs.
  uint32_t keys_of_leaf = 8;
  uint32_t leaves_at_once = 256;
  size_t bytes_at_once = size_t{128} << 10;
  // The resync budget per event loop turn, in key lookups (about a millisecond). A larger budget
  // brings replicas in sync sooner, but delays clients for longer.
  size_t lookups_per_turn = 8'000;
  // A Merkle tree node has 2^fan_out_bits children. A wider tree needs fewer round trips, but sends
  // more hashes.
  uint8_t fan_out_bits = 4;
  // The tree is hashed in segments of 2^segment_height leaves. Larger segments need fewer messages
  // when little differs, but delay the first value.
  uint8_t segment_height = 12;
};

struct NodeMemory {
  uint64_t used = 0;
  uint64_t limit = 0;  // `maxmemory`; 0: none
};

struct ReplicatorParts {
  std::function<uint64_t()> now_us;  // returns the time of the monotonic clock
  std::function<int64_t()> now_ms;   // the cluster time
  std::function<uint64_t()> cpu_ns = [] { return uint64_t{0}; };       // this thread's CPU time
  std::function<uint64_t()> cpu_wait_ns = [] { return uint64_t{0}; };  // Clock::thread_wait_ns()
  std::function<uint64_t()> lease_until_us;  // returns the lease's end for reads, or 0
  // Called when all new replicas of a move are in sync. It is called only once per epoch, so the
  // callee must retry until the Raft leader has the report. It must not call on_map().
  std::function<void(PartitionIndex, Epoch)> report_move;
  // Called when the partition has no pending request and can get another primary. The callee must
  // retry until the Raft leader has the report, and must not call on_map().
  std::function<void(PartitionIndex, Epoch)> report_drained = {};
  // Called when a resync was refused because it lacks committed changes. The node must stop.
  std::function<void(const std::string& why)> report_divergence = {};
  // Pins need the next two. A proposal is made once, and its outcome shows in the map.
  std::function<void(const topology::ReplaceSetting&)> propose_setting = {};
  std::function<std::optional<NodeMemory>(NodeNumber)> memory_of = {};  // as last reported
  std::function<void(std::string_view)> log;
  store::Store& store;
  store::Outbox& outbox;
  Journal& journal;
  Network& network;
  Executor& executor;
  NodeNumber self{0};
  BootNumber boot{0};
  uint64_t lease_us = 0;  // the longest lease of any member, including the drift of two clocks
  size_t backlog_bytes_max = size_t{64} << 20;       // repl-backlog-size
  size_t waiting_bytes_max = Pipe::kWaitingMax;      // replication-buffer-limit
  size_t transaction_bytes_max = size_t{256} << 20;  // transaction-size-limit
  ResyncSizes resyncs = {};
  uint64_t anti_entropy_interval_us = 30'000'000;  // the interval of anti-entropy; 0: never
  Log* topics = nullptr;                           // for Context::debug_log(); may be null
  HintStore::PartitionOf partition_of = {};  // maps a key to its partition; unset: by its slot
  member::BusyPeers* busy = nullptr;         // null if busy nodes are not tracked
  size_t staging_bytes_max = member::MemoryLimits().staging;
  Disk* disk = nullptr;  // null without a data directory; resyncs are then staged in memory
  std::string directory = {};
  std::function<void()> before_fork = {};   // called just before the store is divided
  member::ReplicaBudget* budget = nullptr;  // null if memory has no limit
  // Proposes, once, another primary for a partition that this node is unfit to take over.
  std::function<void(PartitionEpoch, NodeNumber)> propose_primary = {};
};

}  // namespace quoris::data
