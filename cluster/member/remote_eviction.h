// RemoteEviction: what the server, which measures memory and evicts, has to know of other nodes:
// the share that a full node evicts itself, and what it evicts for others
// (cluster/data/remote_eviction.h).
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"

namespace quoris::data {
class RemoteEviction;
}

namespace quoris::member {

class RemoteEviction {
 public:
  // `relief` outlives this.
  explicit RemoteEviction(data::RemoteEviction& remote_eviction)
      : remote_eviction_(remote_eviction) {}

  // --- this node is full ------------------------------------------------------------------------
  // Its memory is so many bytes above the limit; 0: it is not. Costs little between two rounds.
  void note_excess(uint64_t bytes);
  // So many bytes of what this node leads are its own to evict. 0: others have to do the rest.
  [[nodiscard]] uint64_t own_share() const;
  // Others evict for this node.
  [[nodiscard]] bool awaits_others() const;
  // Tells the nodes that were not asked to evict that nothing may go here. Behind note_excess().
  void tell_stuck();

  // --- others are -------------------------------------------------------------------------------
  // One for which a key is to go now.
  [[nodiscard]] std::optional<NodeNumber> next_full() const;
  // A node would gain from what goes in this partition.
  [[nodiscard]] bool is_replicated_at(NodeNumber node, PartitionIndex partition) const;
  // No key may go that would help it.
  void note_stuck(NodeNumber node);
  // Answers those that have what they asked for. Behind the batch that evicted.
  void answer();
  // False: a copy of the partition lies at a full node, and nothing can be evicted for it.
  [[nodiscard]] bool may_grow(PartitionIndex partition) const;

  // --- both -------------------------------------------------------------------------------------
  // What was evicted from a partition here took so many bytes.
  void note_evicted(PartitionIndex partition, uint64_t bytes);

 private:
  data::RemoteEviction& remote_eviction_;
};

}  // namespace quoris::member
