// RemoteEviction: how a node whose memory is full gets primaries to evict from the partitions that
// it copies, and what this node owes to others that are full.
//
// A copy refuses no change, so only its primary can make it smaller. A node above its limit asks
// the primaries of its copies, each for the share that their partitions have in what lies here;
// what it leads itself has its share as well. The answer comes behind the changes that evicted:
// whatever is measured then has them, so nothing is evicted twice, however long the way is. Where
// several nodes are full, one evicted key counts for all that had a copy.
//
// A primary that may evict nothing says so, and refuses writes that need memory in the partitions
// that the full node copies, until that node is below its limit again or can't be reached. A full
// node that may evict nothing tells all other nodes too, because any of them takes writes at ANY.
//
// Invariants: one round of questions at a time. Nodes that don't know of this are asked nothing.
// The server measures memory and evicts (server/storage/memory_limit.h).
// docs/protocol.md, "Memory".
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>

#include "cluster/data/context.h"

namespace quoris::data {

class RemoteEviction {
 public:
  RemoteEviction(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // --- for the server, which measures memory and evicts: cluster/member/remote_eviction.h says
  // what each is
  void note_excess(uint64_t bytes);

  [[nodiscard]] uint64_t own_share() const { return own_share_; }

  [[nodiscard]] bool awaits_others() const { return !awaited_.empty(); }

  void tell_stuck();

  [[nodiscard]] std::optional<NodeNumber> next_full() const;
  [[nodiscard]] bool is_replicated_at(NodeNumber node, PartitionIndex partition) const;
  void note_stuck(NodeNumber node);
  void answer();
  [[nodiscard]] bool may_grow(PartitionIndex partition) const;
  void note_evicted(PartitionIndex partition, uint64_t bytes);

  // --- other nodes ------------------------------------------------------------------------------
  void on_eviction_reply(NodeNumber from, const EvictionReply& message);
  void on_eviction_request(NodeNumber from, const EvictionRequest& message);

  [[nodiscard]] bool is_full(NodeNumber node) const { return full_.contains(node); }

  // The node's process has ended.
  void on_restart(NodeNumber node);

 private:
  static constexpr uint64_t kAll = std::numeric_limits<uint64_t>::max();

  // Another node.
  struct FullNode {
    uint64_t round = 0;
    uint64_t bytes = 0;  // that are still to go
    bool is_asking = false;
    bool is_stuck = false;
  };

  void begin_round(uint64_t excess);
  [[nodiscard]] bool can_ask(NodeNumber node) const;

  Context& context_;
  const Partitions& partitions_;

  // Nodes that take this one for full, and the round in which each was told last.
  std::map<NodeNumber, uint64_t> told_;
  std::set<NodeNumber> awaited_;  // their answers, in this round
  uint64_t round_ = 0;
  uint64_t next_round_us_ = 0;
  uint64_t own_share_ = 0;
  bool has_evicted_ = false;  // somebody did, in this round

  std::map<NodeNumber, FullNode> full_;
};

}  // namespace quoris::data
