#include "routing/route.h"

#include <array>
#include <optional>

#include "base/planted.h"

namespace quoris::server {

namespace {

// Returns true if strict order lets the command run in parts, while its connection waits.
bool has_parts_in_strict_order(const command::Command& command, const ConnectionPolicy& policy,
                               KeySpread spread) {
  // Monitoring polls DBSIZE and TS.MRANGE, so they must not lock all partitions.
  if (command.spec->gather != nullptr) return true;
  if (command.spec->split == command::Split::all_partitions)
    return command.has(command::fast) && command.has(command::readonly);
  if (command.spec->split != command::Split::by_key || spread != KeySpread::several_slots)
    return false;
  return !command.may_change_data() || !policy.has_atomic_writes;
}

// Returns true if strict order or `atomic-multi-key-commands yes` forbids splitting the command.
bool is_kept_whole(const command::Command& command, const ConnectionPolicy& policy,
                   KeySpread spread) {
  const command::Split split = command.spec->split;
  if (split == command::Split::none || split == command::Split::scan || policy.has_fixed_routes ||
      !policy.has_transactions) {
    return false;
  }
  if (policy.is_strict && !has_parts_in_strict_order(command, policy, spread) &&
      !QUORIS_PLANTED("order: a strict connection's commands are split")) {
    return true;
  }
  return policy.has_atomic_commands && split != command::Split::random_key &&
         !command.has(command::swaps_databases);
}

bool is_split_up(const command::Command& command, const ConnectionPolicy& policy,
                 const KeyPlacement& placement) {
  const command::Split split = command.spec->split;
  if (split == command::Split::none || placement.spread == KeySpread::unsharded ||
      is_kept_whole(command, policy, placement.spread)) {
    return false;
  }
  if (split != command::Split::by_key) return true;
  if (policy.routes_itself) return false;
  if (policy.has_fixed_routes || placement.spread == KeySpread::malformed) return true;
  // Even a read of one key may have to follow the connection's other split reads.
  if (!command.may_change_data()) return !placement.is_interleaved || policy.skips_snapshots;
  if (placement.spread == KeySpread::one_key) return false;
  return !policy.has_transactions || !policy.has_atomic_writes ||
         policy.levels.write < Level::quorum || placement.is_oversized ||
         QUORIS_PLANTED("order: MSET and DEL are split");
}

bool may_skip_primary(const command::Command& command, const ConnectionPolicy& policy,
                      const KeyPlacement& placement) {
  const Level level = command.may_change_data() ? policy.levels.write : policy.levels.read;
  return level <= Level::one && !policy.is_strict && !policy.routes_itself && !policy.is_debugged &&
         (placement.spread == KeySpread::one_key ||
          !is_kept_whole(command, policy, placement.spread));
}

std::optional<Route> local_route(const RouteProbe& probe) {
  const ReplicaRead read = probe.replica_read();
  if (read == ReplicaRead::declined) return std::nullopt;
  return read == ReplicaRead::ready ? Route::local_replica : Route::barrier;
}

}  // namespace

bool needs_sequencer(const ConnectionPolicy& policy, KeySpread spread) {
  return policy.has_transactions && !policy.is_debugged &&
         (spread == KeySpread::several_slots || spread == KeySpread::patterns ||
          spread == KeySpread::no_keys);
}

Route choose_route(const command::Command& command, const ConnectionPolicy& policy,
                   const KeyPlacement& placement, const RouteProbe& probe) {
  if (may_skip_primary(command, policy, placement) && probe.can_skip_primary()) return Route::hint;
  if (placement.is_cut_off &&
      needs_majority(policy.levels, command.may_change_data() || placement.has_writes)) {
    return Route::cut_off;
  }
  if (placement.is_sequenced) return Route::sequencer;
  const KeySpread spread = placement.spread;
  const bool is_read = command.has(command::readonly);
  const bool is_local = is_read && placement.has_replica && spread != KeySpread::no_keys &&
                        policy.levels.read != Level::all && !policy.has_fixed_routes;
  if (is_split_up(command, policy, placement)) {
    if (const auto local = is_local ? local_route(probe) : std::nullopt) return *local;
    const bool is_snapshot = is_read && spread == KeySpread::several_slots &&
                             policy.levels.read >= Level::quorum && policy.has_transactions &&
                             !policy.skips_snapshots;
    return is_snapshot ? Route::snapshot : Route::split;
  }
  const bool blocks = placement.may_block;
  if (needs_sequencer(policy, spread)) return blocks ? Route::blocking : Route::sequencer;
  if (spread == KeySpread::several_slots || spread == KeySpread::patterns) return Route::cross_slot;
  if (placement.is_moved) return Route::moved;
  if (blocks) return Route::blocking;
  if (const auto local = is_local ? local_route(probe) : std::nullopt) return *local;
  if (placement.is_primary) return Route::in_place;
  return spread == KeySpread::indexed ? Route::split : Route::primary;
}

std::string_view route_name(Route route) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"hint", "local replica", "barrier", "in place", "primary", "sequencer", "blocking", "split",
       "snapshot", "cut off", "cross slot", "moved"});
  static_assert(kNames.size() == raw(Route::moved) + 1);
  return kNames[raw(route)];
}

}  // namespace quoris::server
