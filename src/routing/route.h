// Route: the way in which a data command, a query or an EXEC reaches its keys, and the function
// that chooses it.
//
// The router asks once for each command, except for one that joins a segment or a bundle, and so
// shares the route of its predecessor. `in_place` is an attempt, which falls back to `primary`.
// `blocking` becomes `in_place` if this node is the primary and the command finds data.
// After `barrier` the command is routed anew. The coordinator may still pass a request on to the
// sequencer, and so may a split read's plan. docs/internals/requests.md, "Routes".
#pragma once

#include <cstdint>
#include <string_view>

#include "base/consistency.h"
#include "base/ids.h"
#include "command/table.h"

namespace quoris::server {

enum class Route : uint8_t {
  hint,           // this node stores a hint, or reads its hints and possibly stale replicas
  local_replica,  // a read of this node's replicas, behind a barrier
  barrier,        // such a read waits for its barrier, and stays in the input buffer
  in_place,       // this node is the primary, and runs the command at once
  primary,        // one request to the primary, which may be this node
  sequencer,      // a transaction across partitions
  blocking,       // attempts at the primary or the sequencer, while the client waits here
  split,          // independent parts in several partitions
  snapshot,       // a read whose parts are validated
  // --- errors
  cut_off,
  cross_slot,
  moved,
};

// What a connection and the settings ask for.
struct ConnectionPolicy {
  Consistency levels = {};
  bool is_strict = false;
  bool routes_itself = false;     // client mode `slots`
  bool has_fixed_routes = false;  // see CallerPolicy
  bool is_debugged = false;       // the command is a script under SCRIPT DEBUG
  // These matter only for a command that may have several keys or none.
  bool has_transactions = false;
  bool has_atomic_writes = false;    // `atomic-multi-key-commands` is `writes` or `yes`
  bool has_atomic_commands = false;  // it is `yes`
  bool skips_snapshots = false;      // it is `never`
};

enum class KeySpread : uint8_t {
  unsharded,  // the cluster has one partition
  one_key,
  one_slot,
  several_slots,
  patterns,  // the keys share a slot, but the patterns of SORT may leave it
  no_keys,
  malformed,  // the handler will report an error
  indexed,    // a query in a sharded cluster, which asks all partitions
};

// Where a command's keys are, and what this node can do for them.
struct KeyPlacement {
  KeySpread spread = KeySpread::one_key;
  Slot slot{0};  // of the first key
  PartitionIndex partition{0};
  bool has_replica = false;  // this node may read its replica of `partition`
  bool is_primary = false;
  bool is_cut_off = false;
  bool is_moved = false;        // a client that routes itself must ask another node
  bool is_oversized = false;    // the command may exceed `transaction-size-limit`
  bool is_interleaved = false;  // see interleaved_reads.h
  bool may_block = false;       // see command_order.h
  bool has_writes = false;      // of an EXEC; known only if `is_cut_off`
  // It continues work of the sequencer: a transaction's SCAN cursor, or the link's transactions.
  bool is_sequenced = false;
};

enum class ReplicaRead : uint8_t { declined, waits, ready };

// The facts that are costly to find. choose_route() asks for each at most once, and only if the
// answer decides the route. By default both routes are declined.
class RouteProbe {
 public:
  virtual ~RouteProbe() = default;

  [[nodiscard]] virtual bool can_skip_primary() const { return false; }

  [[nodiscard]] virtual ReplicaRead replica_read() const { return ReplicaRead::declined; }
};

[[nodiscard]] Route choose_route(const command::Command& command, const ConnectionPolicy& policy,
                                 const KeyPlacement& placement, const RouteProbe& probe = {});

// Returns true if the command needs the sequencer, unless it is split.
[[nodiscard]] bool needs_sequencer(const ConnectionPolicy& policy, KeySpread spread);

// A node that is cut off refuses even writes at ONE: they would be lost at the next failover.
[[nodiscard]] inline bool needs_majority(const Consistency& levels, bool is_write) {
  return is_write || levels.read >= Level::quorum;
}

// Returns the name that TRACE shows.
[[nodiscard]] std::string_view route_name(Route route);

}  // namespace quoris::server
