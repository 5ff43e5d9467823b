// RemoteEviction: a node above its memory limit asks primaries to evict from the partitions that it
// replicates. This class sends such requests, and tracks those of other nodes.
//
// A replica skips no change, so only its primary can shrink it. The full node samples its own
// replicas, and splits its excess among the primaries, itself included, by their shares of the
// coldest keys. A reply follows the changes that evicted, so the next measurement includes them and
// nothing is evicted twice. If several nodes are full, an evicted key counts for all that replicate
// it.
//
// If the sample finds no key to evict, all primaries are asked (a *probe*), because their policies
// may differ. If none can evict, they refuse writes that need memory in the partitions that the
// full node replicates, until that node is below its limit or unreachable, or eviction resumes. The
// full node then tells all other nodes too, because any of them accepts writes at ANY.
//
// Invariants: one round of requests is open at a time. Nodes not yet heard from are not asked.
// The server measures memory and evicts (server/storage/memory_limit.h).
// docs/internals/load.md, "Memory".
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>

#include "cluster/data/context.h"
#include "store/keyspace/cold_bytes.h"

namespace quoris::data {

class RemoteEviction {
 public:
  RemoteEviction(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // --- for the server: cluster/member/remote_eviction.h describes these --------------------------
  void note_excess(uint64_t bytes, const store::ColdSampler& sampler = {});
  void note_unevictable_excess(uint64_t bytes);
  void note_own_stuck();

  [[nodiscard]] uint64_t own_share() const { return own_share_; }

  [[nodiscard]] bool awaits_others() const { return !awaited_.empty() || !is_probe_; }

  void announce_stuck();

  [[nodiscard]] std::optional<NodeNumber> next_full() const;
  [[nodiscard]] bool is_replicated_at(NodeNumber node, PartitionIndex partition) const;
  void note_stuck(NodeNumber node, bool has_policy);
  void answer();
  [[nodiscard]] bool may_grow(PartitionIndex partition) const;
  void note_evicted(PartitionIndex partition, uint64_t bytes);

  // --- other nodes ------------------------------------------------------------------------------
  void on_eviction_reply(NodeNumber from, const EvictionReply& message);
  void on_eviction_request(NodeNumber from, const EvictionRequest& message);

  [[nodiscard]] bool is_full(NodeNumber node) const { return full_.contains(node); }

  // Forgets the eviction state of a node that has restarted.
  void on_restart(NodeNumber node);

 private:
  static constexpr uint64_t kAll = std::numeric_limits<uint64_t>::max();

  // Another node that is above its memory limit.
  struct FullNode {
    uint64_t round = 0;
    uint64_t bytes = 0;  // the bytes that remain to be evicted for the node
    bool is_asking = false;
    bool is_stuck = false;
    bool refuses_writes = false;
  };

  using BytesByNode = std::map<NodeNumber, uint64_t>;

  // Where the coldest keys are, by their primary.
  struct ColdShares {
    BytesByNode bytes;
    uint64_t budget = 0;  // how many more bytes may be evicted before the next sample
    uint64_t until_us = 0;
  };

  void begin_round(uint64_t excess, const store::ColdSampler& sampler);
  [[nodiscard]] bool can_shrink(PartitionIndex partition) const;
  void update_cold_shares(uint64_t wanted, const store::ColdSampler& sampler);
  void share_out(const BytesByNode& weights, uint64_t wanted);
  void ask(NodeNumber node, uint64_t bytes);
  void pass_over(NodeNumber node);
  void release(NodeNumber node);
  [[nodiscard]] bool can_ask(NodeNumber node) const;

  Context& context_;
  const Partitions& partitions_;

  std::set<NodeNumber> told_;      // nodes that know that this node is over its memory limit
  std::set<NodeNumber> refusing_;  // those of them that refuse writes until they are released
  std::set<NodeNumber> awaited_;   // nodes that have not replied in this round
  uint64_t round_ = 0;
  uint64_t next_round_us_ = 0;
  uint64_t own_share_ = 0;
  bool has_evicted_ = false;  // some node has evicted in this round
  bool is_probe_ = true;
  ColdShares cold_;
  std::map<NodeNumber, uint64_t> passed_over_;  // primaries that could not evict, and until when

  std::map<NodeNumber, FullNode> full_;
};

}  // namespace quoris::data
