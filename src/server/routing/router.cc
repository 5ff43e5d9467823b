#include "server/routing/router.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/large_bytes.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "command/errors.h"
#include "command/scan_options.h"
#include "server/exec/exec.h"
#include "server/routing/blocking_plan.h"
#include "server/routing/client_address.h"
#include "server/routing/command_order.h"
#include "server/routing/message_plan.h"
#include "server/routing/remote_request.h"
#include "server/routing/scatter_plans.h"
#include "server/routing/shared_data.h"
#include "server/routing/slot_checks.h"
#include "server/routing/sort_patterns.h"
#include "server/routing/tracing/tracer.h"
#include "server/routing/transaction_plans.h"
#include "server/routing/unconfirmed_writes.h"
#include "server/runtime/runtime.h"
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

// Returns true for FLUSHALL and the like.
bool is_keyless_write(const command::Command& command) {
  const command::Split split = command.spec->split;
  return split != command::Split::none && split != command::Split::by_key &&
         command.may_change_data();
}

size_t bytes_of_arguments(Router::Arguments arguments) {
  size_t bytes = 0;
  for (const std::string_view argument : arguments) bytes += argument.size();
  return bytes;
}

bool are_in_one_slot(std::span<const command::FoundKey> keys, Router::Arguments arguments) {
  if (keys.empty()) return true;
  const Slot slot = topology::slot_of(arguments[keys.front().position]);
  return std::ranges::all_of(keys, [&](const command::FoundKey& key) {
    return topology::slot_of(arguments[key.position]) == slot;
  });
}

}  // namespace

Router::Router(Runtime& runtime, Storage& storage, Connections& connections, Exec& exec,
               SharedData& shared, member::Replication& replication)
    : runtime_(runtime),
      storage_(storage),
      exec_(exec),
      replication_(replication),
      shared_(shared),
      driver_(runtime, connections, exec, shared),
      waits_(runtime, connections, exec, shared, *this),
      hinted_handoff_(runtime, storage, driver_, exec, replication),
      reader_({runtime, storage, connections, exec, replication, driver_, shared.tracer()}) {}

bool Router::holds_back(Session& session, const command::Command* command) {
  Work work = work_of(session, command);
  if (work == Work::publish && may_hold_message(session)) work = Work::command;
  if (driver_.may_start(session, work)) [[likely]]
    return false;
  // Split reads may follow each other.
  if (work == Work::command && !session.in_multi() && !is_kept_whole(session, *command)) {
    if (may_batch(session, *command)) return false;
    if (is_isolated_read(session, *command)) work = Work::split_read;
  }
  return driver_.pause_until(session, work);
}

// A subscriber gets its own message before the reply. One partition keeps all order anyway.
bool Router::may_hold_message(const Session& session) const {
  return !session.in_multi() && !session.is_subscribed() && !session.is_source && partitions() > 1;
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

Routed Router::route(Session& session, const command::Command& command, Arguments arguments,
                     PlannedKey key, resp::ReplyWriter& reply) {
  using command::Routing;
  const command::CommandSpec& spec = *command.spec;
  ClientFailover& failover = shared_.isolation().client_failover();
  if (failover.is_active() && failover.disconnect(session, command, arguments, reply)) [[unlikely]]
    return Routed::away;
  if (spec.has(command::runs_queue)) return route_exec(session, reply);
  if (spec.has(command::watches) && !session.in_multi()) {
    // WATCH always needs the primary, so a node that is cut off refuses it like a write.
    if (refuse_database(session.db, reply) || refuse_if_cut_off(session, true, reply)) {
      return Routed::away;
    }
    driver_.run(session, plan_watch(storage_, session, arguments.subspan(1)));
    return Routed::away;
  }
  if (is_publish(command)) return route_message(session, command, arguments);
  // The command inside TRACE can't wait by itself.
  if (spec.has(command::traces) && !session.in_multi()) [[unlikely]]
    reader_.look_ahead(session, arguments.subspan(1));
  if (spec.handler == nullptr) {
    // A read behind SUBSCRIBE, for example, must show the writes whose messages it has missed.
    if (!spec.has(command::traces | command::sets_levels) && session.has_read_barrier()) {
      session.drop_read_barriers();
    }
    return session.awaits_barrier ? Routed::later : Routed::here;
  }
  if (spec.routing == Routing::node_local) return Routed::here;
  if (session.drops_output() && only_replies(command)) [[unlikely]]
    return Routed::away;
  if (session.db != DbIndex{0} && refuse_database(session.db, reply)) [[unlikely]]
    return Routed::away;
  if (spec.has(command::swaps_databases) && refuse_swap(session, spec, reply)) {
    return Routed::away;
  }
  if (session.port == ClientPort::slots_replica && is_keyless_write(command)) [[unlikely]] {
    reply.error(errors::kReadOnlyReplica);
    return Routed::away;
  }
  if (is_limited_before_split(runtime_, session) &&
      refuse_cross_slot(session, command, arguments, reply))
    return Routed::away;
  if (!driver_.routes_itself(session) && !Scripts::is_debugged(session, command) &&
      !(is_kept_whole(session, command) &&
        arguments.size() > 1 + static_cast<size_t>(command.key_step)) &&
      hinted_handoff_.run(session, command, arguments, reply)) {
    driver_.count(asked_at(session.consistency, command.may_change_data()), member::Outcome::done,
                  runtime_.env().clock.monotonic_ns() - exec_.dispatcher().clock_ns());
    if (exec_.tracking().is_on()) exec_.tracking().note_unfollowed(session, command, arguments);
  } else if (route_data(session, command, arguments, key, reply) && exec_.tracking().is_on()) {
    exec_.tracking().note_sent(session, command, arguments);
  }
  return session.awaits_barrier ? Routed::later : Routed::away;
}

Routed Router::route_exec(Session& session, resp::ReplyWriter& reply) {
  if (!session.in_multi()) return Routed::here;
  const Transaction& transaction = *session.transaction();
  if (exec_.tracking().is_on()) [[unlikely]] {
    transaction.for_each([&](const command::Command& queued, Arguments arguments) {
      exec_.tracking().note_sent(session, queued, arguments);
    });
  }
  // An aborted transaction, or one without data commands or WATCH, needs no primary: run it here.
  if (transaction.broken || transaction.outdated) return Routed::here;
  if (!has_data_command(transaction) && !session.is_watching()) return Routed::here;
  if (!refuse_database(highest_database(runtime_, session), reply) &&
      !refuse_if_cut_off(session, has_data_command(transaction, true), reply)) {
    const bool may_span = has_transactions(session);
    std::optional<PartitionIndex> partition = transaction_partition(session, partitions());
    if (is_limited_before_split(runtime_, session) &&
        !transaction_partition(session, topology::kSlots))
      partition.reset();
    if (session.is_source && partition && is_exec_sequenced_for_link(session)) partition.reset();
    const bool may_redirect = may_span && partition && !session.is_source;
    if (partition || may_span) {
      const WriteRank rank = rank_of_queue(session);
      driver_.run(session,
                  plan_exec(runtime_, storage_, exec_, session, partition.value_or(sequencer()),
                            may_redirect),
                  {}, rank);
      return Routed::away;
    }
    reply.error(errors::kCrossSlot);
  }
  session.end_transaction();
  session.unwatch();
  return Routed::away;
}

bool Router::route_data(Session& session, const command::Command& command, Arguments arguments,
                        PlannedKey key, resp::ReplyWriter& reply) {
  if (refuse_if_cut_off(session, command.may_change_data(), reply)) return false;
  if (session.is_source && is_sequenced_for_link(session, command, arguments)) [[unlikely]] {
    forward(session, {.partition = sequencer()}, command, arguments);
    return true;
  }
  const command::Split split = command.spec->split;
  const bool routes_itself = driver_.routes_itself(session);
  if (split != command::Split::none && partitions() > 1 &&
      !is_atomic(session, command, arguments) &&
      !(routes_itself && split == command::Split::by_key)) {
    if (read_locally(session, command, arguments, key, reply)) return false;
    scatter(session, command, arguments, reply);
    return true;
  }
  // The dispatcher has usually found the partition already, to prefetch the key.
  const bool is_planned =
      has_one_key(command) && command.first_key == static_cast<int>(key.argument) &&
      (!routes_itself || replication_.requests().is_primary(PartitionIndex{raw(key.db)}));
  const std::optional<PartitionIndex> partition =
      is_planned ? PartitionIndex{raw(key.db)} : partition_of(session, command, arguments, reply);
  if (!partition) return false;
  if (*partition != sequencer() && read_locally(session, command, arguments, key, reply))
    return false;
  if (command.spec->has(command::blocking)) {
    driver_.run(session,
                std::make_unique<BlockingPlan>(waits_, session, *partition, command, arguments), {},
                rank_of(session, command));
    return true;
  }
  const member::OrderedWork work = request_work(session, *partition, command, arguments, key);
  // These are transactions, or may become some.
  if (*partition == sequencer() || work.kind == Work::script || session.strict_order) {
    session.drop_read_barriers();
  }
  if (*partition != sequencer() && run_in_place(session, work, command, arguments, key, reply))
    return false;
  if (Scripts::is_debugged(session, command)) {
    const auto address = remote_primary(session, *partition);
    Debugging::refuse(
        session, reply,
        address ? errors::debug_elsewhere(*address) : std::string(errors::kNoDebugNow));
    return false;
  }
  forward(session, work, command, arguments);
  return true;
}

bool Router::read_locally(Session& session, const command::Command& command, Arguments arguments,
                          PlannedKey key, resp::ReplyWriter& reply) {
  if (!command.has(command::readonly)) return false;
  if (reader_.read(session, command, arguments, key, reply)) return true;
  ++primary_reads_;
  return false;
}

bool Router::may_batch(const Session& session, const command::Command& command) {
  // Batch only at QUORUM or STRONG. ALL must compare replicas, and ONE may read from any replica.
  const Level level = session.consistency.read;
  if (level != Level::quorum && level != Level::strong) return false;
  if (!is_batchable(command) || driver_.routes_itself(session)) return false;
  return !session.is_source && !session.strict_order &&
         driver_.may_start(session, Work::batched_read) && !shared_.tracer().is_between() &&
         replication_.requests().may_batch_reads();
}

bool Router::is_isolated_read(const Session& session, const command::Command& command) const {
  return command.spec->split == command::Split::by_key && command.has(command::readonly) &&
         session.consistency.read >= Level::quorum && has_transactions(session);
}

bool Router::is_kept_whole(const Session& session, const command::Command& command) const {
  const command::Split split = command.spec->split;
  if (split == command::Split::none || split == command::Split::scan) return false;
  const bool is_strict =
      session.strict_order && !QUORIS_PLANTED("order: a strict connection's commands are split");
  const bool is_configured = runtime_.values().atomic_multi_key_commands == AtomicCommands::yes &&
                             split != command::Split::random_key &&
                             !command.has(command::swaps_databases);
  if (!(is_strict || is_configured) || session.is_source || !has_transactions(session))
    return false;
  // While a member's release is unknown, a command without keys would reach only partition 0.
  return split == command::Split::by_key || runtime_.cluster_databases().is_available();
}

bool Router::is_atomic(const Session& session, const command::Command& command,
                       Arguments arguments) const {
  if (is_kept_whole(session, command)) return true;
  if (command.spec->split != command::Split::by_key || session.is_source) return false;
  const auto step = static_cast<size_t>(command.key_step);
  // A split read of one key may have to follow the connection's other split reads.
  if (!command.may_change_data() || (arguments.size() - 1) % step != 0) return false;
  if (arguments.size() == 1 + step) return true;
  const SettingValues& values = runtime_.values();
  if (values.atomic_multi_key_commands == AtomicCommands::no ||
      session.consistency.write < Level::quorum || !supports_sequenced_commands() ||
      !has_transactions(session) || !runtime_.cluster_databases().is_available() ||
      QUORIS_PLANTED("order: MSET and DEL are split")) {
    return false;
  }
  const size_t bytes = (arguments.size() / step) * kKeyOverheadMax + bytes_of_arguments(arguments);
  return bytes <= values.transaction_size_limit;
}

bool Router::supports_sequenced_commands() const {
  return replication_.supports(topology::Feature::sequenced_commands);
}

member::OrderedWork Router::request_work(const Session& session, PartitionIndex partition,
                                         const command::Command& command, Arguments arguments,
                                         PlannedKey key) const {
  const bool is_script = command.spec->group == command::CommandGroup::scripting;
  member::OrderedWork work{.kind = is_script ? Work::script : Work::request,
                           .partition = partition,
                           .order = order_of(session, command, arguments, key)};
  // Other requests reach the sequencer only between two transactions, which shows that it is
  // usable.
  if (!supports_sequenced_commands() || (session.strict_order && !has_transactions(session))) {
    work.order.sequencing = member::Sequencing::never;
  }
  return work;
}

void Router::scatter(Session& session, const command::Command& command, Arguments arguments,
                     resp::ReplyWriter& reply) {
  if (command.spec->split == command::Split::scan && has_transactions(session) &&
      command::is_transaction_cursor(parse_uint64(arguments[1]).value_or(0))) {
    return forward(session, request_work(session, sequencer(), command, arguments, {}), command,
                   arguments);
  }
  const bool is_strict = session.strict_order;
  ScatterOptions options{
      .is_isolated = !is_strict && is_isolated_read(session, command),
      .follows_reads = command.has(command::readonly) && !driver_.may_start(session, Work::command),
      .is_strict = is_strict};
  if (allows_replicas(session, command)) {
    options.filter = [this, db = session.db](std::string_view name) {
      return !replication_.requests().has_hint(db, name);
    };
  }
  if (may_batch(session, command)) {
    options.batching =
        driver_.may_start(session, Work::split_read) ? Batching::if_cheaper : Batching::always;
  }
  if (command.spec->split == command::Split::scan) {
    options.count_keys = [this, db = session.db](PartitionIndex one) -> std::optional<size_t> {
      const member::Member& cluster = *runtime_.cluster();
      if (!topology::contains(cluster.map().partitions[raw(one)].replicas, cluster.number())) {
        return std::nullopt;
      }
      return std::as_const(storage_.store()).db(replication_.keyspace(one, db)).size();
    };
  }
  auto plan = plan_scatter(command, arguments, std::move(options), reply);
  if (plan != nullptr) driver_.run(session, std::move(plan), {}, rank_of(session, command));
}

void Router::look_ahead(Session& session, Arguments arguments) {
  // A connection that has just read is likely to read again.
  if (session.last_command == nullptr || !session.last_command->has(command::readonly) ||
      !session.authenticated || session.in_multi() || session.drops_output()) {
    return;
  }
  if (!session.has_read_barrier()) reader_.look_ahead(session, arguments);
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
  if (session.is_source) return partitions() > 1 && runtime_.upstream().link != nullptr;
  return partitions() > 1 && runtime_.client_mode(session.port) != ClusterClientMode::slots &&
         runtime_.cluster_databases().support != command::ClusterDatabases::Support::none;
}

bool Router::is_sequenced_for_link(const Session& session, const command::Command& command,
                                   Arguments arguments) const {
  if (!has_transactions(session) || needs_rules(command) || command.has(command::blocking)) {
    return false;
  }
  LinkStamper& link = *runtime_.upstream().link;
  if (command.spec->split != command::Split::by_key) {
    return has_one_key(command) && link.joins_transactions();
  }
  const bool is_whole = runtime_.values().atomic_multi_key_commands == AtomicCommands::yes &&
                        arguments.size() > 1 + static_cast<size_t>(command.key_step);
  return is_whole ? link.may_run_whole() : link.joins_transactions();
}

bool Router::is_exec_sequenced_for_link(Session& session) const {
  // A command that may use keys without naming them would lock all partitions.
  const auto is_open_ended = [](const QueuedCommand& one) { return needs_rules(*one.command); };
  return has_transactions(session) &&
         std::ranges::none_of(session.transaction()->queue, is_open_ended) &&
         runtime_.upstream().link->joins_transactions();
}

uint64_t Router::redirectable_script(const Session& session, const command::Command& command,
                                     Arguments arguments) const {
  const uint64_t script = script_id(command, arguments);
  // The link can't be redirected: its later commands may have run in the other partitions.
  return script != 0 && !session.is_source && has_transactions(session) &&
                 !Scripts::is_debugged(session, command)
             ? script
             : 0;
}

std::optional<PartitionIndex> Router::partition_of(const Session& session,
                                                   const command::Command& command,
                                                   Arguments arguments,
                                                   resp::ReplyWriter& reply) const {
  Slot slot{0};
  if (has_one_key(command)) {
    slot = topology::slot_of(arguments[static_cast<size_t>(command.first_key)]);
  } else if (partitions() > 1) {
    const auto keys = command::find_keys(command, arguments);
    // If no key is found (a bad key count, say), any partition will do: the handler reports errors.
    if (!keys) return PartitionIndex{0};
    const auto may_span = [&] {
      return has_transactions(session) && !Scripts::is_debugged(session, command);
    };
    // While a member's release is unknown, a script without keys runs as it does in release 0.1.0.
    if (keys->empty()) {
      const bool is_confirmed = session.is_source || runtime_.cluster_databases().is_available();
      return is_confirmed && may_span() ? sequencer() : PartitionIndex{0};
    }
    slot = topology::slot_of(arguments[keys->front().position]);
    const bool is_one_slot = are_in_one_slot(*keys, arguments);
    if (!is_one_slot || !patterns_stay_in(slot, command, arguments)) {
      if (may_span()) return sequencer();
      reply.error(is_one_slot ? errors::kPatternElsewhere : errors::kCrossSlot);
      return std::nullopt;
    }
  }
  const PartitionIndex partition = topology::partition_of(slot, partitions());
  if (!driver_.routes_itself(session) || is_replica_read(session, command, partition)) {
    return partition;
  }
  const auto address = remote_primary(session, partition);
  if (!address) return partition;
  reply.error(errors::moved(raw(slot), *address));
  return std::nullopt;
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
  return client_address(*master, directory.master_port(*master));
}

bool Router::lies_apart(const Session& session, const command::Command& command,
                        Arguments arguments) const {
  if (command.spec->handler == nullptr || has_one_key(command)) return false;
  if (partitions() == 1 && !is_limited_before_split(runtime_, session)) return false;
  if (has_transactions(session)) return false;
  const auto keys = command::find_keys(command, arguments);
  return keys && !are_in_one_slot(*keys, arguments);
}

bool Router::lacks_memory_for(const Session& session, const command::Command& command,
                              Arguments arguments) {
  // The REPLICAOF link retries a transaction that its primary refuses, but not a broken one.
  if (session.is_source) return false;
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
  // Don't run in place inside another command's batch (CONSISTENCY ALL SET k v), whose changes
  // would mix with these. Nor for the REPLICAOF link, whose requests must carry a LinkStamp.
  if (storage_.outbox().is_open() || session.is_source) return false;
  // As a request, a large command runs after its query buffer was freed, and can wait for room.
  if (bytes_of_arguments(arguments) > kLargeItemBytes && !Scripts::is_debugged(session, command))
    return false;
  const PartitionIndex partition = work.partition;
  const Consistency levels = session.consistency;
  const bool is_write = command.may_change_data();
  member::Requests& requests = replication_.requests();
  const uint64_t script = redirectable_script(session, command, arguments);
  if (script != 0 && requests.is_redirected(script)) return false;
  const auto run =
      requests.begin_run(work, raw(session.id()), levels.read, write_level(levels), !is_write);
  if (!run) return false;
  LocalCaller caller(session, replication_.keyspace(partition, session.db));
  caller.may_redirect = script != 0;
  // A reply that will most likely leave at once is written straight to the output.
  ByteChain apart;
  const bool is_apart = script != 0 || !command.has(command::readonly) ||
                        levels.read == Level::quorum || levels.read == Level::all;
  const size_t begin = reply.out().size();
  const uint64_t began_ns = exec_.dispatcher().clock_ns();
  resp::ReplyWriter writer(is_apart ? apart : reply.out(), session.protocol);
  exec_.dispatcher().run_for(caller, command, arguments, writer, key);
  if (caller.is_redirected) [[unlikely]] {
    requests.note_redirected(script);
    return false;
  }
  record_local_write(runtime_, session, partition, *run);
  const uint64_t ended_ns = exec_.dispatcher().clock_ns();
  if (requests.is_settled(partition, *run, ended_ns / kNsPerUs)) {
    driver_.count(asked_at(levels, is_write), member::Outcome::done, ended_ns - began_ns);
    if (is_apart) reply.out().splice(std::move(apart));
    return true;
  }
  if (!is_apart) apart = reply.out().take_behind(begin);
  // Don't retry a script that ran past busy-reply-threshold: it would block the next primary too.
  const auto threshold_ms = static_cast<uint64_t>(runtime_.values().busy_reply_threshold_ms);
  const bool has_blocked = threshold_ms > 0 && (ended_ns - began_ns) / kNsPerMs >= threshold_ms;
  const bool may_retry = !has_blocked && !Scripts::is_debugged(caller, command);
  Request retry = may_retry ? request_of(session, work, command, arguments)
                            : Request::of(levels, partition, !is_write, "");
  retry.command.order = work.order;
  driver_.settle(session, std::move(retry), *run, std::move(apart), began_ns);
  return true;
}

void Router::forward(Session& session, const member::OrderedWork& work,
                     const command::Command& command, Arguments arguments) {
  const PartitionIndex partition = work.partition;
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
  // While a member's release is unknown, a script without keys starts in partition 0. It will most
  // likely be redirected, and later commands must not overtake it.
  if (request.command.script != 0 && partition == PartitionIndex{0} &&
      !runtime_.cluster_databases().is_available()) [[unlikely]] {
    return driver_.forward_and_wait(session, std::move(request));
  }
  driver_.forward(session, std::move(request));
}

void Router::debug_object(Session& session, std::string_view key) {
  RemoteRequestWriter content(RemoteRequestKind::debug_object, session);
  content.word(key);
  const PartitionIndex partition = topology::partition_of(topology::slot_of(key), partitions());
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
  request.command.runs_script = command.spec->group == command::CommandGroup::scripting;
  request.command.order = work.order;
  if (work.partition != sequencer())
    request.allow_redirect(redirectable_script(session, command, arguments));
  return request;
}

// When cut off, refuse even writes at ONE: they would be lost once another primary takes over.
bool Router::refuse_if_cut_off(const Session& session, bool is_write, resp::ReplyWriter& reply) {
  if (!replication_.is_cut_off()) [[likely]]
    return false;
  if (!is_write && session.consistency.read < Level::quorum) return false;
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

bool Router::refuse_swap(const Session& session, const command::CommandSpec& spec,
                         resp::ReplyWriter& reply) const {
  const std::string refusal = driver_.routes_itself(session)
                                  ? errors::not_in_cluster(spec.name)
                                  : runtime_.cluster_databases().refusal(spec.name);
  if (!refusal.empty()) reply.error(refusal);
  return !refusal.empty();
}

std::string_view Router::cut_off_error(const Session& session) const {
  return driver_.routes_itself(session) ? errors::kClusterCutOff : errors::kCutOff;
}

}  // namespace quoris::server
