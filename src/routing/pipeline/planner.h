// The planner divides a pipeline into steps, and chooses each step's route. Pure.
//
// The router asks next_step() for each command that joins no open step, and hands the step to the
// executor of its route. An executor may end its step early, or decline it, and the planner then
// chooses again. It never picks another route. The coordinator may still pass a request on to the
// sequencer, and so may a split read's plan.
// tests/server/cluster/pipelines.txt has examples of all routes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/consistency.h"
#include "base/ids.h"
#include "cluster/member/contract/order.h"
#include "command/table.h"
#include "routing/pipeline/facts.h"
#include "routing/pipeline/window.h"

namespace quoris::server {

enum class Route : uint8_t {
  // --- the command stays in the input buffer, and is routed again when its wait ends
  barrier,   // a local read waits for its barrier
  pause,     // reads wait for the connection's earlier work, so that they can form a run
  read_run,  // reads wait for the snapshot that they share
  // --- the command runs, or is sent
  hint,           // this node stores a hint, or reads its hints and possibly stale replicas
  local_replica,  // a read of this node's replicas, behind a barrier
  segment,        // like `in_place`, and later commands may share its request
  in_place,       // this node is the primary, and runs the command at once
  bundle,         // like `primary`, and later commands may share its request
  primary,        // one request to the primary, which may be this node
  sequencer,      // a transaction across partitions
  blocking,       // attempts at the primary or the sequencer, while the client waits here
  split,          // independent parts in several partitions
  snapshot,       // a read whose parts are validated
  // --- errors
  cut_off,
  cross_slot,
  moved,
  no_debugger,  // a script under SCRIPT DEBUG can't run in place
};

inline constexpr size_t kRouteCount = size_t{raw(Route::no_debugger)} + 1;

[[nodiscard]] constexpr bool stays_in_input(Route route) { return route <= Route::read_run; }

[[nodiscard]] constexpr bool runs_in_place(Route route) {
  return route == Route::segment || route == Route::in_place;
}

[[nodiscard]] constexpr bool is_refusal(Route route) { return route >= Route::cut_off; }

// Returns the name that TRACE shows.
[[nodiscard]] std::string_view route_name(Route route);

struct PipelineStep {
  Route route = Route::primary;
  // For a bundle: no blocking pop may join it, and nothing may follow a write that may_unblock().
  bool avoids_queues = false;
  bool skips_barriers = false;  // the reads that have arrived so far are not worth a barrier
  uint16_t count = 1;           // a run has this many commands, and a bundle at most this many
  uint16_t examined_reads = 0;  // this many reads, from the first command on, need no further run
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

// Where a command's keys are, and what this node can do for them.
struct KeyPlacement {
  KeySpread spread = KeySpread::one_key;
  Slot slot{0};  // of the first key
  PartitionIndex partition{0};
  bool has_replica = false;  // this node may read its replica of `partition`
  bool is_primary = false;
  bool is_cut_off = false;
  bool is_moved = false;      // a client that routes itself must ask another node
  bool is_oversized = false;  // the command may exceed `transaction-size-limit`
  bool may_block = false;     // see command_order.h
  bool has_writes = false;    // of an EXEC; known only if `is_cut_off`
  // It continues work of the sequencer: a transaction's SCAN cursor, or the link's transactions.
  bool is_sequenced = false;
};

// What the planner is told about each command.
struct Situation {
  ConnectionPolicy policy = {};
  KeyPlacement placement = {};
  bool has_plain_replies = true;  // all replies are sent, and no message has to come between them
  bool has_open_slots = false;    // earlier commands of the connection are unanswered
  bool has_journal = false;       // writes are rendered for followers
  uint32_t declined = 0;          // a bit for each route whose executor has declined the command

  void decline(Route route) { declined |= 1U << raw(route); }

  [[nodiscard]] bool has_declined(Route route) const { return (declined >> raw(route) & 1U) != 0; }
};

// What the planner needs to know only if it finds commands that could share a step.
struct GroupingConditions {
  size_t room = 0;  // how many more commands the connection may have open
  bool has_open_writes = false;
  bool is_nested = false;  // the command is inside CONSISTENCY, which has opened a batch
  bool is_slots_client = false;
  bool is_tracking = false;
  bool is_dismissed = false;
  bool is_rate_limited = false;
  bool may_batch_reads = false;  // this node may, and the connection may use the sequencer instead
  // These are from PipelineState. A command that is being traced can no longer begin a run either.
  bool avoids_runs = false;
  bool avoids_bundles = false;
  bool is_contended = false;
};

// What this node's replicas have of a read's keys.
struct LocalKeys {
  bool are_readable = false;
  bool has_barrier = false;  // one covers the command already
  bool is_split = false;     // the keys are in several partitions
  bool is_led_here = false;  // this node is the primary of all of them
  bool was_held = false;     // the command had arrived when barriers were last dropped
};

enum class ReplicaRead : uint8_t { declined, waits, ready };

// The facts that are costly to find. The planner asks only if the answer decides the step. The
// default answers leave each command a step of its own at its primary.
class RouteProbe {
 public:
  virtual ~RouteProbe() = default;

  [[nodiscard]] virtual bool can_skip_primary() const { return false; }

  [[nodiscard]] virtual LocalKeys local_keys() const { return {}; }

  // REQUIRES: local_keys() has just found them readable.
  [[nodiscard]] virtual ReplicaRead replica_read() const { return ReplicaRead::declined; }

  [[nodiscard]] virtual bool has_replica(PartitionIndex /*partition*/) const { return false; }

  // Returns true if this node has a replica of each partition.
  [[nodiscard]] virtual bool has_all_partitions() const { return true; }

  // Returns true if the blocking command would find data, and overtake no blocked client.
  [[nodiscard]] virtual bool finds_data(PartitionIndex /*partition*/) const { return false; }

  [[nodiscard]] virtual GroupingConditions conditions() const { return {}; }

  // Returns true if the ACL rules of the connection's user allow a buffered command.
  [[nodiscard]] virtual bool is_allowed(const Facts& /*command*/) const { return true; }

  // Returns true if the work need not wait for the connection's earlier work.
  [[nodiscard]] virtual bool may_start(const member::OrderedWork& /*work*/) const { return true; }

  // Returns true if the command would be cheap at the sequencer, and the sequencer answers.
  [[nodiscard]] virtual bool may_join_transactions(const Facts& /*command*/) const { return false; }

  // Returns true if the connection's open requests keep the command from running in place.
  [[nodiscard]] virtual bool is_behind_request(PartitionIndex /*partition*/) const { return false; }
};

// Chooses the step that begins with the window's first command, which is a data command, a query
// or an EXEC. Never returns a route that was declined.
[[nodiscard]] PipelineStep next_step(const PipelineWindow& window, const Situation& situation,
                                     const RouteProbe& probe = {});

// The part of next_step() that needs no Situation: returns the route `local_replica` or `barrier`
// if this node's replicas may serve the read, and otherwise `primary`.
[[nodiscard]] PipelineStep plan_local_read(const PipelineWindow& window, bool is_strict,
                                           const RouteProbe& probe);

// Returns true if the forwarded WATCH at the front of the window need not hold its connection.
[[nodiscard]] bool may_pipeline_watch(const PipelineWindow& window);

// Returns the route of a command whose keys are not known yet, if they spread as far as they can.
[[nodiscard]] Route widest_route(const command::Command& command, const ConnectionPolicy& policy);

// --- the further commands of a step. Its kind is checked before the dispatcher's gates, and the
// rest after them.
[[nodiscard]] bool suits_segment(const command::Command& command, Eligibility allows,
                                 bool is_sharded);
// With `takes_any_keys`, the keys of any command are in the segment's partition.
[[nodiscard]] bool may_join_segment(const Facts& next, PartitionIndex partition,
                                    bool takes_any_keys);

[[nodiscard]] bool suits_bundle(const command::Command& command, Eligibility allows,
                                bool is_sharded);
// `slot` is unknown unless the cluster is sharded.
[[nodiscard]] bool may_join_bundle(const PipelineStep& step, const Facts& next, Slot slot);

struct BundleSize {
  size_t commands = 0;
  size_t writes = 0;
  size_t bytes = 0;
};

// Returns true if no command may follow `last`, with which the bundle has reached this size.
[[nodiscard]] bool is_bundle_complete(const PipelineStep& step, const command::Command& last,
                                      const BundleSize& size);

// As a request, a large command runs after its query buffer was freed, and can wait for room.
[[nodiscard]] bool is_too_large_in_place(std::span<const std::string_view> arguments);

// Returns true if the command needs the sequencer, unless it is split.
[[nodiscard]] bool needs_sequencer(const ConnectionPolicy& policy, KeySpread spread);

// A node that is cut off refuses even writes at ONE: they would be lost at the next failover.
[[nodiscard]] inline bool needs_majority(const Consistency& levels, bool is_write) {
  return is_write || levels.read >= Level::quorum;
}

}  // namespace quoris::server
