// MemoryLimit: keeps the heap, less what waits for the disk and for other nodes, below `maxmemory`
// by what `maxmemory-policy` allows.
//
// Asked before each command; costs two loads while there is room. Above the limit it evicts for
// a bounded time (maxmemory-eviction-tenacity), then lets the command through and goes on from a
// timer; only when no key may go are commands that need memory refused.
//
// In a cluster a key goes where it is led, and from all copies. So a node above its limit evicts
// its share of what it leads and asks others for theirs, and evicts for others that are above
// theirs (cluster/member/remote_eviction.h). Source: redis.io, "Key eviction".
#pragma once

#include <cstdint>
#include <optional>

#include "base/ids.h"
#include "store/keyspace/eviction.h"

namespace quoris::member {
class RemoteEviction;
}

namespace quoris::server {

class Runtime;
class Storage;

class MemoryLimit {
 public:
  MemoryLimit(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // False: memory is above the limit and nothing may be evicted, so nothing may grow.
  // REQUIRES: no batch of the outbox is open.
  [[nodiscard]] bool make_room();

  // The same state for reports: this evicts nothing.
  [[nodiscard]] bool refuses_writes() const;

  // Tells other nodes whether this one is above its limit, and does what those that are ask for.
  // Each turn. REQUIRES: the cluster shares data, no batch of the outbox is open.
  void evict_for_replicas();

  // False: a copy of this partition lies where memory is above its limit, and nothing may be
  // evicted, so it may not grow.
  [[nodiscard]] bool replicas_have_room(DbIndex db) const;

  // For a command that evicts before it allocates (exec/command_memory.h). There is no rule if no
  // key may be evicted.
  [[nodiscard]] std::optional<store::EvictionRule> eviction_rule() const;
  void evict(const store::Victim& victim);

  // Evicts in the following turns, until memory is below the limit or no key of this node may go.
  void go_on_later();

  [[nodiscard]] bool is_evicting() const { return timer_runs_; }

  // The policy or the limit has changed.
  void settings_changed();

 private:
  // `shared`: the rest is for other nodes to do.
  enum class Outcome : uint8_t { below, running, shared, stuck };

  // Null: this node shares no data.
  [[nodiscard]] member::RemoteEviction* remote_eviction() const;
  [[nodiscard]] Outcome evict();
  // Evicts one key, or frees some of what waits for that: `running`. Else there is nothing to free.
  [[nodiscard]] Outcome free_some();
  // Evicts one key of which that node has a copy. False: none may go.
  [[nodiscard]] bool evict_for(NodeNumber node);
  // Picks a key that no transaction has locked.
  [[nodiscard]] std::optional<store::Victim> pick(store::Evictor& evictor,
                                                  store::EvictionRule& rule);
  void evict_for_copies();
  [[nodiscard]] bool may_evict_now() const;

  Runtime& runtime_;
  Storage& storage_;
  store::Evictor evictor_;
  store::Evictor copies_evictor_;
  bool has_met_locked_key_ = false;  // in the last pick()
  bool was_stuck_ = false;           // in the last make_room() above the limit
  bool timer_runs_ = false;
};

}  // namespace quoris::server
