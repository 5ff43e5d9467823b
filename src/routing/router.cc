#include "routing/router.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "command/errors.h"
#include "command/links.h"
#include "command/scan_options.h"
#include "routing/client_address.h"
#include "routing/command_order.h"
#include "routing/interleaved_reads.h"
#include "routing/large_swap.h"
#include "routing/messages/message_plan.h"
#include "routing/remote_request.h"
#include "routing/scatter_plans.h"
#include "routing/search/drop_plan.h"
#include "routing/search/search_service.h"
#include "routing/shared_data.h"
#include "routing/slot_checks.h"
#include "routing/sort_patterns.h"
#include "routing/tracing/tracer.h"
#include "routing/transaction_plans.h"
#include "search/schema/errors.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/exec/search/search_commands.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace errors = command::errors;
using member::Work;

namespace {

// More than the locks and mutations of a transaction need for a key, besides its name and value.
constexpr size_t kKeyOverheadMax = 256;

// Returns true if the command can neither write, nor publish, nor block its connection.
bool only_replies(const command::Command& command) {
  return !command.may_change_data() && !command.has(command::blocking) &&
         command.spec->group != command::CommandGroup::scripting;
}

bool runs_like_script(const command::Command& command, Router::Arguments arguments,
                      uint32_t partitions) {
  return command.spec->group == command::CommandGroup::scripting ||
         (partitions > 1 && command::follows_links(*command.spec, arguments));
}

// Returns true for FLUSHALL and the like.
bool is_keyless_write(const command::Command& command) {
  const command::Split split = command.spec->split;
  return split != command::Split::none && split != command::Split::by_key &&
         command.may_change_data();
}

bool are_in_one_slot(const KeyLayout& layout, std::span<const command::FoundKey> keys,
                     Router::Arguments arguments) {
  if (keys.empty()) return true;
  const Slot slot = layout.slot_of(arguments[keys.front().position]);
  return std::ranges::all_of(keys, [&](const command::FoundKey& key) {
    return layout.slot_of(arguments[key.position]) == slot;
  });
}

// Returns the spread and the first slot of a command that may have several keys or none.
KeyPlacement locate_keys(const KeyLayout& layout, const command::Command& command,
                         Router::Arguments arguments) {
  if (command.spec->split == command::Split::by_key) {
    const Router::Arguments words = split_words(command, arguments);
    const auto step = static_cast<size_t>(command.key_step);
    if (words.size() % step != 0) return {.spread = KeySpread::malformed};
    const Slot slot = layout.slot_of(words.front());
    for (size_t i = step; i < words.size(); i += step) {
      if (layout.slot_of(words[i]) != slot)
        return {.spread = KeySpread::several_slots, .slot = slot};
    }
    return {.spread = words.size() == step ? KeySpread::one_key : KeySpread::one_slot,
            .slot = slot};
  }
  const auto keys = command::find_keys(command, arguments);
  if (!keys) return {.spread = KeySpread::malformed};
  if (keys->empty()) return {.spread = KeySpread::no_keys};
  const Slot slot = layout.slot_of(arguments[keys->front().position]);
  if (!are_in_one_slot(layout, *keys, arguments))
    return {.spread = KeySpread::several_slots, .slot = slot};
  const bool stays = patterns_stay_in(slot, command, arguments);
  return {.spread = stays ? KeySpread::one_slot : KeySpread::patterns, .slot = slot};
}

// The definitions are in partition 0, and no client is redirected there. Dropping an index may
// delete documents in all partitions. A query runs in slices, and so never in place.
KeyPlacement place_search(const member::Replication& replication, const command::Command& command) {
  const member::Requests& requests = replication.requests();
  const bool is_query = is_index_query(command);
  return {.spread =
              is_query && replication.partitions() > 1 ? KeySpread::indexed : KeySpread::unsharded,
          .has_replica = requests.read_role(PartitionIndex{0}) != member::ReadRole::none,
          .is_primary = !is_query && requests.is_primary(PartitionIndex{0}),
          .is_cut_off = replication.is_cut_off(),
          .is_sequenced = replication.partitions() > 1 && drops_index(command)};
}

}  // namespace

class Router::Probe final : public RouteProbe {
 public:
  Probe(Router& router, const Call& call) : router_(router), call_(call) {}

  [[nodiscard]] bool can_skip_primary() const override {
    return router_.hinted_handoff_.prepare(call_.session, call_.command, call_.arguments);
  }

  [[nodiscard]] ReplicaRead replica_read() const override {
    return router_.reader_.prepare(call_.session, call_.command, call_.arguments, call_.key);
  }

 private:
  Router& router_;
  const Call& call_;
};

Router::Router(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
               SharedData& shared, member::Replication& replication)
    : runtime_(runtime),
      storage_(storage),
      connections_(connections),
      exec_(exec),
      replication_(replication),
      shared_(shared),
      driver_(runtime, connections, exec, shared),
      bundles_({runtime, storage, connections, exec, driver_, shared}),
      waits_(runtime, connections, exec, shared, *this),
      hinted_handoff_(runtime, storage, driver_, exec, replication),
      reader_({runtime, storage, connections, exec, replication, driver_, shared.tracer()}),
      read_runs_({runtime, connections, exec, replication, driver_}),
      in_place_({runtime, storage, connections.replies(), exec, replication, driver_, shared},
                [this](const InPlaceRunner::Call& call, const member::OrderedWork& work) {
                  return request_of(call.session, work, call.command, call.arguments);
                }) {}

[[gnu::always_inline]] inline void Router::choose_order(Session& session, bool is_read) const {
  const Consistency& levels = session.consistency;
  // A connection that may store hints keeps its reads available too.
  session.strict_order =
      session.order == StrictOrder::yes ||
      (session.order == StrictOrder::automatic && has_transactions(session) &&
       levels.write >= Level::quorum && (!is_read || levels.read >= Level::quorum) &&
       !QUORIS_PLANTED("order: the default is relaxed"));
}

bool Router::holds_back(Session& session, const command::Command* command) {
  choose_order(session, command != nullptr && command->has(command::readonly));
  if (in_place_.continues_segment(session, command) || bundles_.continues(command)) return false;
  Work work = work_of(session, command);
  if (work == Work::publish && may_hold_message(session)) work = Work::command;
  if (work == Work::publish && session.in_multi() && publishes_in_lane(runtime_, session)) {
    work = Work::local_command;
  }
  if (partitions() > 1 && begins_queries(session, command)) work = Work::local_data;
  if (driver_.may_start(session, work)) [[likely]]
    return false;
  // Split reads may follow each other.
  if (work == Work::command && !session.in_multi()) {
    const bool has_keys = command->spec->split == command::Split::by_key;
    const Route widest =
        choose_route(*command, policy_of(session, *command),
                     {.spread = has_keys ? KeySpread::several_slots : KeySpread::no_keys});
    if (widest != Route::sequencer && may_batch(session, *command)) return false;
    if (widest == Route::snapshot) work = Work::split_read;
  }
  return driver_.pause_until(session, work);
}

// A subscriber gets its own message before the reply.
bool Router::may_hold_message(const Session& session) const {
  return !session.in_multi() && !session.is_subscribed() && !session.policy.orders_itself;
}

Routed Router::route_message(Session& session, const command::Command& command,
                             Arguments arguments) {
  if (!may_hold_message(session) ||
      (driver_.may_start(session, Work::publish) && driver_.may_start(session, Work::message))) {
    return Routed::here;
  }
  driver_.run(session, plan_message(exec_, shared_.backpressure(), session, command, arguments));
  return Routed::away;
}

// --- the steps of route(), inlined because every data command takes them ------------------------

// These shortcuts skip choose_route(), so the simulator checks that it agrees. Neither a hint nor a
// local read may overtake the segment or bundle, which makes the default probe the right one.
[[gnu::always_inline]] inline bool Router::append(const Call& call) {
  if (segments().is_growing() && in_place_.accepts(call)) {
    const Route chosen = FaultPoints::installed != nullptr ? expected_route(call) : Route::in_place;
    if (in_place_.append(call)) {
      QUORIS_INVARIANT(chosen == Route::in_place || chosen == Route::blocking);
      return true;
    }
  }
  if (!bundles_.is_growing() || !bundles_.append(call.command, call.arguments, call.key))
    return false;
  if (FaultPoints::installed != nullptr) [[unlikely]] {
    // A primary may send a bundle to itself.
    const Route chosen = expected_route(call);
    QUORIS_INVARIANT(chosen == Route::primary || chosen == Route::in_place);
  }
  return true;
}

[[gnu::always_inline]] inline bool Router::refuse(const Call& call, resp::ReplyWriter& reply) {
  Session& session = call.session;
  const command::Command& command = call.command;
  if (session.drops_output() && only_replies(command)) [[unlikely]]
    return true;
  if (session.db != DbIndex{0} && refuse_database(session.db, reply)) [[unlikely]]
    return true;
  if (command.spec->has(command::swaps_databases) && refuse_swap(call, reply)) {
    return true;
  }
  if (session.port == ClientPort::slots_replica && is_keyless_write(command)) [[unlikely]] {
    reply.error(errors::kReadOnlyReplica);
    return true;
  }
  return is_limited_before_split(runtime_, session) &&
         refuse_cross_slot(runtime_.key_layout(), session, command, call.arguments, reply);
}

[[gnu::always_inline]] inline Router::Choice Router::choose(const Call& call,
                                                            const RouteProbe& probe) {
  Choice choice{.policy = policy_of(call.session, call.command)};
  choice.placement =
      placement_of(call.session, choice.policy, call.command, call.arguments, call.key);
  choice.route = choose_route(call.command, choice.policy, choice.placement, probe);
  return choice;
}

Route Router::expected_route(const Call& call) { return choose(call, RouteProbe()).route; }

[[gnu::always_inline]] inline Route Router::run(const Choice& choice, const Call& call,
                                                resp::ReplyWriter& reply) {
  Session& session = call.session;
  const command::Command& command = call.command;
  const Arguments arguments = call.arguments;
  const PlannedKey key = call.key;
  const Route route = choice.route;
  const PartitionIndex partition = choice.placement.partition;
  if (uses_indexes(command) && run_search(route, call)) [[unlikely]]
    return route;
  switch (route) {
    case Route::hint:
      hinted_handoff_.run(session, command, arguments, reply);
      break;
    case Route::local_replica:
      reader_.read(session, command, arguments, key, reply);
      break;
    case Route::barrier:
      reader_.await_barrier(session);
      break;
    case Route::in_place:
    case Route::primary:
      return send_whole(route, partition, session, command, arguments, key, reply);
    case Route::sequencer:
      return send_whole(route, sequencer(), session, command, arguments, key, reply);
    case Route::blocking:
      return run_blocking(choice, call, reply);
    case Route::split:
    case Route::snapshot:
      scatter(route, session, command, arguments);
      break;
    case Route::cut_off:
    case Route::cross_slot:
    case Route::moved:
      write_error(route, choice.placement, session, command, reply);
      break;
  }
  return route;
}

Routed Router::route(Session& session, const command::Command& command, Arguments arguments,
                     PlannedKey key, resp::ReplyWriter& reply) {
  ClientFailover& failover = shared_.isolation().client_failover();
  if (failover.is_active() && failover.disconnect(session, command, arguments, reply)) [[unlikely]]
    return Routed::away;
  choose_order(session, command.has(command::readonly));
  if (command.spec->handler == nullptr) {
    const Routed routed = route_other(session, command, arguments, reply);
    ReplicaReader::after_other(session, command, routed);
    return routed;
  }
  const Call call{session, command, arguments, key};
  if (append(call)) return Routed::away;
  if (command.spec->routing == command::Routing::node_local) return Routed::here;

  if (refuse(call, reply)) return Routed::away;
  if (session.read_run != nullptr && ReadRuns::serves(session)) [[unlikely]]
    return read_runs_.take(session, command, arguments, reply);
  const Choice choice = choose(call, Probe(*this, call));
  if (session.strict_order && may_begin_read_run(choice, call) && read_runs_.begin(session)) {
    ReplicaReader::after_route(session, command, Route::snapshot);
    return Routed::later;
  }
  const Route route = run(choice, call, reply);

  if (route == Route::barrier) return Routed::later;
  ReplicaReader::after_route(session, command, route);
  note_route(route, session, command, arguments);
  return Routed::away;
}

bool Router::may_begin_read_run(const Choice& choice, const Call& call) {
  Session& session = call.session;
  const Route route = choice.route;
  if (route < Route::in_place || route >= Route::cut_off || !may_join_read_run(call.command) ||
      (session.open_slots() == 0 && session.input_end() == session.next_command() + 1)) {
    return false;
  }
  const Level level = session.consistency.read;
  const bool is_tracking = session.tracking() != nullptr && session.tracking()->is_on;
  // A command inside another one can't wait, and a rate limit must precede the reads.
  return (level == Level::quorum || level == Level::strong) && has_transactions(session) &&
         runtime_.values().atomic_multi_key_commands != AtomicCommands::yes && !is_tracking &&
         !session.is_dismissed && !session.policy.has_fixed_routes &&
         !storage_.outbox().is_open() && !shared_.tracer().is_between() &&
         !exec_.rights().rates().holds_for(session) && replication_.requests().may_batch_reads();
}

bool Router::run_search(Route route, const Call& call) {
  if (route == Route::barrier || route == Route::cut_off) return false;
  Session& session = call.session;
  if (is_index_query(call.command)) {
    shared_.search_service().start_query(session, call.command, call.arguments,
                                         route == Route::local_replica);
    return true;
  }
  if (route != Route::sequencer || session.policy.has_fixed_routes ||
      !drops_all_documents(call.command, call.arguments)) {
    return false;
  }
  const member::OrderedWork work =
      request_work(session, sequencer(), call.command, call.arguments, call.key);
  driver_.run(session,
              plan_drop(request_of(session, work, call.command, call.arguments), call.arguments),
              {}, work.order.rank);
  return true;
}

Routed Router::route_other(Session& session, const command::Command& command, Arguments arguments,
                           resp::ReplyWriter& reply) {
  const command::CommandSpec& spec = *command.spec;
  if (spec.has(command::runs_queue)) return route_exec(session, command, reply);
  if (spec.has(command::watches) && !session.in_multi())
    return route_watch({session, command, arguments}, reply);
  if (is_publish(command)) return route_message(session, command, arguments);
  if (!spec.has(command::traces)) return Routed::here;
  // The command inside TRACE can't wait by itself.
  const bool waits = !session.in_multi() && reader_.look_ahead(session, arguments.subspan(1));
  return waits ? Routed::later : Routed::wraps;
}

Route Router::send_whole(Route route, PartitionIndex partition, Session& session,
                         const command::Command& command, Arguments arguments, PlannedKey key,
                         resp::ReplyWriter& reply) {
  const member::OrderedWork work = request_work(session, partition, command, arguments, key);
  if (route == Route::in_place) {
    // A segment appends to the journal once per write, and a bundle only once.
    if (storage_.outbox().text() != nullptr && partitions() == 1 &&
        bundles_.begin(session, command, arguments, key)) [[unlikely]]
      return Route::primary;
    if (run_in_place(session, work, command, arguments, key, reply)) return route;
  }
  if (Scripts::is_debugged(session, command)) {
    const auto address = remote_primary(session, partition);
    Debugging::refuse(
        session, reply,
        address ? errors::debug_elsewhere(*address) : std::string(errors::kNoDebugNow));
    return Route::moved;
  }
  forward(session, work, command, arguments, key);
  return route == Route::in_place ? Route::primary : route;
}

void Router::write_error(Route route, const KeyPlacement& placement, const Session& session,
                         const command::Command& command, resp::ReplyWriter& reply) {
  if (route == Route::cut_off) {
    static_cast<void>(
        refuse_if_cut_off(session, command.may_change_data() || placement.has_writes, reply));
  } else if (route == Route::moved) {
    reply.error(errors::moved(raw(placement.slot),
                              remote_primary(session, placement.partition).value_or("")));
  } else {
    reply.error(placement.spread == KeySpread::patterns ? errors::kPatternElsewhere
                                                        : errors::kCrossSlot);
  }
}

void Router::trace_route(Route route) {
  if (shared_.tracer().is_between()) [[unlikely]]
    shared_.tracer().note_route(route_name(route));
}

void Router::note_route(Route route, Session& session, const command::Command& command,
                        Arguments arguments) {
  trace_route(route);
  if (route == Route::local_replica || route >= Route::cut_off) return;
  Tracking& tracking = exec_.tracking();
  if (route == Route::hint) {
    driver_.count(asked_at(session.consistency, command.may_change_data()), member::Outcome::done,
                  runtime_.env().clock.monotonic_ns() - exec_.dispatcher().clock_ns());
    if (tracking.is_on()) tracking.note_unfollowed(session, command, arguments);
    return;
  }
  if (route != Route::sequencer && command.has(command::readonly)) ++primary_reads_;
  if (route != Route::in_place && tracking.is_on()) tracking.note_sent(session, command, arguments);
}

bool Router::may_batch(const Session& session, const command::Command& command) {
  // Batch only at QUORUM or STRONG. ALL must compare replicas, and ONE may read from any replica.
  const Level level = session.consistency.read;
  if (level != Level::quorum && level != Level::strong) return false;
  if (!is_batchable(command) || driver_.routes_itself(session)) return false;
  if (session.strict_order && !driver_.may_start(session, Work::local_read)) return false;
  return !session.policy.has_fixed_routes && driver_.may_start(session, Work::batched_read) &&
         !shared_.tracer().is_between() && replication_.requests().may_batch_reads();
}

ConnectionPolicy Router::policy_of(const Session& session, const command::Command& command) const {
  ConnectionPolicy policy{.levels = session.consistency,
                          .is_strict = session.strict_order,
                          .routes_itself = driver_.routes_itself(session),
                          .has_fixed_routes = session.policy.has_fixed_routes};
  if (has_one_key(command)) [[likely]]
    return policy;
  const AtomicCommands atomic = runtime_.values().atomic_multi_key_commands;
  policy.is_debugged = Scripts::is_debugged(session, command);
  policy.has_transactions = has_transactions(session);
  // Only a connection that has asked for strict order overrides the setting.
  policy.has_atomic_writes = atomic == AtomicCommands::writes || atomic == AtomicCommands::yes ||
                             session.order == StrictOrder::yes;
  policy.has_atomic_commands = atomic == AtomicCommands::yes;
  policy.skips_snapshots = atomic == AtomicCommands::never && session.order != StrictOrder::yes;
  return policy;
}

bool Router::is_interleaved(Session& session, KeySpread spread, Arguments keys) {
  // A snapshot would not follow the connection's open or uncertain work.
  if (session.strict_order) return !driver_.may_start(session, Work::local_read);
  // The read must not overtake a split read that may be sent again.
  const bool is_nested = storage_.outbox().is_open() || shared_.tracer().is_between();
  if (is_nested || !driver_.may_start(session, Work::command)) return false;
  const member::Requests& requests = replication_.requests();
  const auto is_remote = [&](std::string_view key) {
    return requests.read_role(PartitionIndex{raw(runtime_.database_of(key))}) ==
           member::ReadRole::none;
  };
  const uint64_t number = session.next_command();
  // Two keys are enough to tell a node that lacks replicas from one that reads locally.
  if (spread == KeySpread::several_slots && session.input_end() > number + 1 &&
      std::ranges::any_of(keys.first(2), is_remote) && !requests.is_silent(PartitionIndex{0})) {
    find_interleaved_reads(runtime_, session);
  }
  return number < session.interleaving.sequenced_end;
}

member::OrderedWork Router::request_work(const Session& session, PartitionIndex partition,
                                         const command::Command& command, Arguments arguments,
                                         PlannedKey key) const {
  const bool is_script = runs_like_script(command, arguments, partitions());
  member::OrderedWork work{
      .kind = is_script ? Work::script : Work::request,
      .partition = partition,
      .order = order_of(runtime_.key_layout(), session, command, arguments, key)};
  if (is_script && partitions() > 1) {
    work.order.is_fence =
        replication_.requests().has_returned(redirectable_script(session, command, arguments));
  }
  // Other requests reach the sequencer only between two transactions, which shows that it is
  // usable.
  if (session.strict_order && !has_transactions(session)) {
    work.order.sequencing = member::Sequencing::never;
  }
  return work;
}

void Router::scatter(Route route, Session& session, const command::Command& command,
                     Arguments arguments) {
  ScatterOptions options{.follows_reads = command.has(command::readonly) &&
                                          !driver_.may_start(session, Work::command)};
  options.has_sequencer = has_transactions(session);
  if (route == Route::snapshot) options.isolation = ReadIsolation::snapshot;
  if (allows_replicas(session, command)) {
    options.filter = [this, db = session.db](std::string_view name) {
      return !replication_.requests().has_hint(db, name);
    };
  }
  if (may_batch(session, command)) {
    const bool may_choose = !session.strict_order && driver_.may_start(session, Work::split_read);
    options.batching = may_choose ? Batching::if_cheaper : Batching::always;
  }
  // A batched read and a snapshot read hold the connection by themselves.
  options.is_strict =
      session.strict_order && route == Route::split && options.batching == Batching::never;
  if (command.spec->split == command::Split::scan) {
    options.count_keys = [this, db = session.db](PartitionIndex one) -> std::optional<size_t> {
      const member::Member& cluster = *runtime_.cluster();
      if (!topology::contains(cluster.map().partitions[raw(one)].replicas, cluster.number())) {
        return std::nullopt;
      }
      return std::as_const(storage_.store()).db(replication_.keyspace(one, db)).size();
    };
  }
  options.tries_sequencer = is_keyless_write(command) && !session.policy.has_fixed_routes &&
                            has_transactions(session) && storage_.journal().map_generation() != 0 &&
                            !(command.has(command::swaps_databases) &&
                              is_large_swap(runtime_, storage_.store(), arguments));
  driver_.run(session, plan_scatter(command, arguments, std::move(options)), {},
              rank_of(session, command), {Recording::Kind::split, &command, arguments});
}

void Router::look_ahead(Session& session, Arguments arguments) {
  // A connection that has just read is likely to read again.
  if (session.last_command == nullptr || !session.last_command->has(command::readonly) ||
      !session.authenticated || session.in_multi() || session.drops_output()) {
    return;
  }
  choose_order(session, true);
  if (!ReplicaReader::has_barrier(session) && !ReadRuns::serves(session))
    reader_.look_ahead(session, arguments);
}

bool Router::prefetch_if_local(const command::Command& command, DbIndex db) {
  const PartitionIndex partition{raw(db)};
  if (reader_.prefetch(command, partition)) return true;
  if (!replication_.requests().is_primary(partition)) return false;
  prefetched_.push_back(partition);
  return true;
}

void Router::finish_prefetching() {
  replication_.requests().prefetch(prefetched_);
  prefetched_.clear();
}

// --- the partition ------------------------------------------------------------------------------

uint32_t Router::partitions() const { return runtime_.partitions(); }

bool Router::has_transactions(const Session& session) const {
  // Every holder of a fenced link must route alike, so this node's settings don't count for it.
  if (session.policy.has_fixed_routes) return partitions() > 1 && session.link != nullptr;
  return partitions() > 1 && runtime_.client_mode(session.port) != ClusterClientMode::slots &&
         runtime_.cluster_databases().support != command::ClusterDatabases::Support::none;
}

bool Router::is_sequenced_for_link(const Session& session, const command::Command& command,
                                   Arguments arguments) const {
  if (!has_transactions(session) || needs_rules(command) || command.has(command::blocking)) {
    return false;
  }
  // The link can't be redirected, so a command that may need another partition goes there at once.
  if (command::follows_links(*command.spec, arguments)) return true;
  LinkHooks& link = *session.link;
  if (command.spec->split != command::Split::by_key) {
    return has_one_key(command) && link.joins_transactions();
  }
  const bool is_whole = runtime_.values().atomic_multi_key_commands == AtomicCommands::yes &&
                        arguments.size() > 1 + static_cast<size_t>(command.key_step);
  return is_whole ? link.may_run_whole() : link.joins_transactions();
}

uint64_t Router::redirectable_script(const Session& session, const command::Command& command,
                                     Arguments arguments) const {
  const uint64_t script = script_id(command, arguments);
  // The link can't be redirected: its later commands may have run in the other partitions.
  return script != 0 && !session.policy.has_fixed_routes && has_transactions(session) &&
                 !Scripts::is_debugged(session, command)
             ? script
             : 0;
}

KeyPlacement Router::placement_of(Session& session, const ConnectionPolicy& policy,
                                  const command::Command& command, Arguments arguments,
                                  PlannedKey key) {
  KeyPlacement placement;
  // The dispatcher has usually found the partition already, to prefetch the key.
  if (has_one_key(command) && command.first_key == static_cast<int>(key.argument)) [[likely]] {
    placement.partition = PartitionIndex{raw(key.db)};
  } else if (uses_indexes(command)) {
    return place_search(replication_, command);
  } else if (partitions() == 1) {
    placement.spread = KeySpread::unsharded;
  } else {
    placement = locate_keys(runtime_.key_layout(), command, arguments);
    placement.partition = topology::partition_of(placement.slot, partitions());
  }
  const member::Requests& requests = replication_.requests();
  placement.has_replica = command.has(command::readonly) &&
                          !command::follows_links(*command.spec, arguments) &&
                          requests.read_role(placement.partition) != member::ReadRole::none;
  placement.is_primary = requests.is_primary(placement.partition);
  placement.is_cut_off = replication_.is_cut_off();
  placement.may_block = may_block(command, arguments);
  if (policy.routes_itself && !placement.is_primary && placement.spread <= KeySpread::one_slot) {
    placement.is_moved = !is_replica_read(session, command, placement.partition) &&
                         remote_primary(session, placement.partition);
    if (has_one_key(command))
      placement.slot =
          runtime_.key_layout().slot_of(arguments[static_cast<size_t>(command.first_key)]);
  }
  const command::Split split = policy.has_transactions ? command.spec->split : command::Split::none;
  if (split == command::Split::scan) {
    placement.is_sequenced = command::is_transaction_cursor(parse_uint64(arguments[1]).value_or(0));
  } else if (policy.has_fixed_routes) {
    placement.is_sequenced =
        !placement.is_cut_off && is_sequenced_for_link(session, command, arguments);
  } else if (split == command::Split::by_key && command.may_change_data()) {
    const size_t keys = arguments.size() / static_cast<size_t>(command.key_step);
    placement.is_oversized =
        keys * kKeyOverheadMax + total_length(arguments) > runtime_.values().transaction_size_limit;
  } else if (split == command::Split::by_key) {
    placement.is_interleaved = is_interleaved(session, placement.spread, arguments.subspan(1));
  }
  return placement;
}

bool Router::is_replica_read(const Session& session, const command::Command& command,
                             PartitionIndex partition) const {
  if (!session.is_readonly || command.may_change_data()) return false;
  // GLIDE assumes that all slots of a master have the same replicas. So a replica port also
  // serves the partitions that this node lacks.
  const member::Member& cluster = *runtime_.cluster();
  return session.port == ClientPort::slots_replica ||
         topology::contains(cluster.map().partitions[raw(partition)].replicas, cluster.number());
}

std::optional<std::string> Router::remote_primary(const Session& session,
                                                  PartitionIndex partition) const {
  const member::Member& cluster = *runtime_.cluster();
  if (cluster.map().partitions[raw(partition)].primary.node == cluster.number())
    return std::nullopt;
  const topology::ClientDirectory directory = directory_for(cluster, session);
  const topology::Member* const master = cluster.map().find(directory.master_of(partition));
  if (master == nullptr || master->number == cluster.number()) return std::nullopt;
  return redirect_address(*master, directory.master_port(*master));
}

bool Router::lies_apart(const Session& session, const command::Command& command,
                        Arguments arguments) const {
  if (command.spec->handler == nullptr || has_one_key(command)) return false;
  if (partitions() == 1 && !is_limited_before_split(runtime_, session)) return false;
  if (has_transactions(session)) return false;
  const auto keys = command::find_keys(command, arguments);
  return keys && !are_in_one_slot(runtime_.key_layout(), *keys, arguments);
}

bool Router::lacks_memory_for(const Session& session, const command::Command& command,
                              Arguments arguments) {
  // The REPLICAOF link retries a transaction that its primary refuses, but not a broken one.
  if (session.policy.is_preadmitted) return false;
  if ((exec_.scripts().flags_of(command, arguments) & command::denyoom) == 0) return false;
  MemoryLimit& memory = storage_.memory_limit();
  const auto is_full = [&](std::string_view key) {
    const DbIndex db = runtime_.database_of(key);
    if (!memory.replicas_have_room(db)) return true;
    const member::Member& cluster = *runtime_.cluster();
    return topology::contains(cluster.map().partitions[raw(db)].replicas, cluster.number()) &&
           !memory.make_room();
  };
  if (has_one_key(command)) return is_full(arguments[static_cast<size_t>(command.first_key)]);
  const auto keys = command::find_keys(command, arguments);
  return keys && std::ranges::any_of(*keys, [&](const command::FoundKey& key) {
           return is_full(arguments[key.position]);
         });
}

// --- one request --------------------------------------------------------------------------------

bool Router::run_in_place(Session& session, const member::OrderedWork& work,
                          const command::Command& command, Arguments arguments, PlannedKey key,
                          resp::ReplyWriter& reply) {
  return in_place_.run({session, command, arguments, key}, work,
                       redirectable_script(session, command, arguments), reply);
}

void Router::forward(Session& session, const member::OrderedWork& work,
                     const command::Command& command, Arguments arguments, PlannedKey planned) {
  const PartitionIndex partition = work.partition;
  if (partition != sequencer() && bundles_.begin(session, command, arguments, planned)) return;
  Request request = request_of(session, work, command, arguments);
  const auto offer = [&](std::span<const command::FoundKey> keys) {
    const auto has_hint = [&](const command::FoundKey& key) {
      return replication_.requests().has_hint(session.db, arguments[key.position]);
    };
    if (keys.empty() || std::ranges::any_of(keys, has_hint)) return;
    request.allow_replicas(arguments[keys.front().position], keys.size());
  };
  if (partition != sequencer() && allows_replicas(session, command)) {
    if (has_one_key(command)) {
      const command::FoundKey key{.position = static_cast<uint32_t>(command.first_key)};
      offer({&key, 1});
    } else if (const auto keys = command::find_keys(command, arguments)) {
      offer(*keys);
    }
  }
  driver_.forward(session, std::move(request));
}

void Router::debug_object(Session& session, std::string_view key) {
  RemoteRequestWriter content(RemoteRequestKind::debug_object, session);
  content.word(key);
  const PartitionIndex partition =
      topology::partition_of(runtime_.key_layout().slot_of(key), partitions());
  driver_.forward(session, Request::of(session.consistency, partition, true, content.take()));
}

bool Router::allows_replicas(const Session& session, const command::Command& command) const {
  // A client that tracks its reads (CLIENT TRACKING) needs the primary, which sends invalidations.
  if (session.tracking() != nullptr && session.tracking()->keeps_reads()) return false;
  return command.has(command::readonly) && command.has(command::fast) &&
         (!driver_.routes_itself(session) || session.is_readonly);
}

Request Router::request_of(const Session& session, const member::OrderedWork& work,
                           const command::Command& command, Arguments arguments) const {
  Request request = Request::of(
      session.consistency, work.partition, !command.may_change_data(),
      encode_command(session, arguments, needs_rules(command) ? session.bound_by : nullptr));
  exec_.scripts().attach(command, arguments, request.command.attachments);
  request.command.runs_script = runs_like_script(command, arguments, partitions());
  request.command.order = work.order;
  if (work.partition != sequencer())
    request.allow_redirect(redirectable_script(session, command, arguments));
  return request;
}

bool Router::refuse_if_cut_off(const Session& session, bool is_write, resp::ReplyWriter& reply) {
  if (!replication_.is_cut_off()) [[likely]]
    return false;
  if (!needs_majority(session.consistency, is_write)) return false;
  driver_.count(asked_at(session.consistency, is_write), member::Outcome::refused, 0);
  reply.error(cut_off_error(session));
  return true;
}

bool Router::refuse_database(DbIndex number, resp::ReplyWriter& reply) const {
  if (number == DbIndex{0}) return false;
  const command::ClusterDatabases databases = runtime_.cluster_databases();
  // A client may have selected the database before this node knew whether the cluster offers it.
  if (!databases.is_available()) {
    reply.error(errors::kDatabasesUnconfirmed);
  } else if (raw(number) >= databases.count()) {
    reply.error(errors::kDbOutOfRange);
  } else {
    return false;
  }
  return true;
}

bool Router::refuse_swap(const Call& call, resp::ReplyWriter& reply) const {
  const std::string_view name = call.command.spec->name;
  std::string refusal = driver_.routes_itself(call.session)
                            ? errors::not_in_cluster(name)
                            : runtime_.cluster_databases().refusal(name);
  if (refusal.empty() && call.session.strict_order && has_transactions(call.session) &&
      is_large_swap(runtime_, storage_.store(), call.arguments)) {
    refusal = kSwapTooLarge;
  }
  if (!refusal.empty()) reply.error(refusal);
  return !refusal.empty();
}

std::string_view Router::cut_off_error(const Session& session) const {
  return driver_.routes_itself(session) ? errors::kClusterCutOff : errors::kCutOff;
}

}  // namespace quoris::server
