// RemoteEviction: the server's interface to eviction across nodes (cluster/data/remote_eviction.h).
// The server measures memory and evicts keys. This class tells it how much a full node must evict
// itself, and what to evict on behalf of other nodes.
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "store/keyspace/cold_bytes.h"

namespace quoris::data {
class RemoteEviction;
}

namespace quoris::member {

class RemoteEviction {
 public:
  // `remote_eviction` must outlive this object.
  explicit RemoteEviction(data::RemoteEviction& remote_eviction)
      : remote_eviction_(remote_eviction) {}

  // --- this node is full ------------------------------------------------------------------------
  // Records how many bytes this node is above its memory limit, or 0. It is cheap to call often.
  void note_excess(uint64_t bytes, const store::ColdSampler& sampler = {});
  // The same for a limit that must cost no key, whatever the policies of the primaries are.
  void note_unevictable_excess(uint64_t bytes);
  // Returns how many bytes to evict from the partitions that this node leads.
  [[nodiscard]] uint64_t own_share() const;
  // Records that this node leads no key that may be evicted.
  void note_own_stuck();
  // Returns true while other nodes are evicting for this one, or may be about to.
  [[nodiscard]] bool awaits_others() const;
  // Tells the other nodes that this node is full and can evict nothing. Call after note_excess().
  void announce_stuck();

  // --- other nodes are full ----------------------------------------------------------------------
  // Returns a full node for which a key should be evicted now, if any.
  [[nodiscard]] std::optional<NodeNumber> next_full() const;
  // Returns true if evicting from the partition would free memory on `node`.
  [[nodiscard]] bool is_replicated_at(NodeNumber node, PartitionIndex partition) const;
  // Records that no key can be evicted that would help `node`.
  // `has_policy` is false if this node evicts no keys at all.
  void note_stuck(NodeNumber node, bool has_policy);
  // Replies to the nodes whose eviction requests are fulfilled. Call it after the evictions.
  void answer();
  // Returns false if the partition has a replica on a full node and nothing can be evicted for it.
  [[nodiscard]] bool may_grow(PartitionIndex partition) const;

  // --- both -------------------------------------------------------------------------------------
  // Records how many bytes an eviction from a local partition has freed.
  void note_evicted(PartitionIndex partition, uint64_t bytes);

 private:
  data::RemoteEviction& remote_eviction_;
};

}  // namespace quoris::member
