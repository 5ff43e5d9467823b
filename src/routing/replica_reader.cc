#include "routing/replica_reader.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "command/errors.h"
#include "routing/command_order.h"
#include "routing/driver.h"
#include "routing/read_runs.h"
#include "routing/remote_request.h"
#include "routing/tracing/tracer.h"
#include "server/connection/connections.h"
#include "server/exec/exec.h"
#include "server/exec/expiring_reads.h"
#include "server/exec/search/search_commands.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

using member::ReadDecision;
using member::ReadRole;

namespace {

// With this many waiting connections, a pipeline waits until all of its first reads can run. It
// would otherwise be paused again halfway, and need another write for its replies.
constexpr size_t kBusyFromWaiters = 8;
constexpr size_t kReadsAheadMax = 16;

// Returns true if replicas with equal data could give replies that don't fit together: SCAN
// cursors, times and encodings, or the orders of HKEYS and HVALS. TOUCH is meant for the primary's
// clocks.
bool depends_on_node(const command::Command& command) {
  const std::string_view name = command.full_name;
  return std::ranges::count(command.spec->tips, "nondeterministic_output") != 0 ||
         name == "hkeys" || name == "hvals" || name == "touch" || name == "memory|usage";
}

// Returns a partition that has yet to confirm the round, if one of the local reads right behind the
// session's next command needs it.
template <class Predicate>
std::optional<PartitionIndex> unconfirmed_partition(const ReplicaReader::Parts& parts,
                                                    Session& session, uint64_t round,
                                                    const Predicate& is_local) {
  const member::Requests& requests = parts.replication.requests();
  const resp::RequestReader& reader = session.reader();
  const auto buffered = reader.commands().subspan(session.progress.executed);
  for (size_t i = 1; i < std::min(buffered.size(), kReadsAheadMax); ++i) {
    const std::span<const std::string_view> arguments = reader.arguments(buffered[i]);
    const command::Command* const command = parts.runtime.commands().find(arguments.front());
    if (command == nullptr || !is_local(*command)) break;
    if (command->first_key != 1 || arguments.size() < 2) break;
    const PartitionIndex partition{raw(parts.runtime.database_of(arguments[1]))};
    if (requests.read_role(partition) == ReadRole::none) break;
    if (requests.is_barrier_pending(partition, round)) return partition;
  }
  return std::nullopt;
}

// Returns true if this node lacks a replica for one of the reads right behind the next command.
bool has_remote_read_ahead(const ReplicaReader::Parts& parts, Session& session) {
  const topology::ClusterMap& map = parts.runtime.cluster()->map();
  if (map.members.size() <= map.replication_in_force) return false;
  const resp::RequestReader& reader = session.reader();
  const auto buffered = reader.commands().subspan(session.progress.executed);
  for (size_t i = 1; i < std::min(buffered.size(), kReadsAheadMax); ++i) {
    const std::span<const std::string_view> arguments = reader.arguments(buffered[i]);
    const command::Command* const command = parts.runtime.commands().find(arguments.front());
    if (command == nullptr || !may_join_read_run(*command) || arguments.size() < 2) break;
    const PartitionIndex partition{raw(parts.runtime.database_of(arguments[1]))};
    if (parts.replication.requests().read_role(partition) == ReadRole::none) return true;
  }
  return false;
}

// Returns true if reads behind the session's next command must not show an older state than it.
bool leads_strict_reads(const ReplicaReader::Parts& parts, const Session& session) {
  return session.strict_order && session.input_end() > session.next_command() + 1 &&
         parts.runtime.partitions() > 1;
}

// Such a read is never worth a barrier, and that is known without looking at its keys.
bool is_lone_read_at_only_primary(const ReplicaReader::Parts& parts, Session& session) {
  return parts.runtime.partitions() == 1 && !ReplicaReader::has_barrier(session) &&
         session.input_end() == session.next_command() + 1 &&
         parts.replication.requests().read_role(PartitionIndex{0}) == ReadRole::primary;
}

void drop_barriers(Session& session) {
  if (session.read_barriers == nullptr || QUORIS_PLANTED("reads: a barrier outlives a transaction"))
    return;
  session.read_barriers->clear(session.input_end());
}

}  // namespace

// --- which reads --------------------------------------------------------------------------------

bool ReplicaReader::is_suitable(const command::Command& command) {
  if (command.index >= is_suitable_.size()) [[unlikely]]
    is_suitable_.resize(command.index + 1);
  std::optional<bool>& known = is_suitable_[command.index];
  if (!known) [[unlikely]] {
    const command::CommandSpec& spec = *command.spec;
    known = command.has(command::readonly) && !command.may_change_data() &&
            !command.has(command::noscript) && spec.handler != nullptr &&
            command::takes_keys(command) && !reads_unnamed_keys(command) &&
            !depends_on_node(command);
    if (uses_indexes(command)) known = !command.may_change_data();
  }
  return *known;
}

bool ReplicaReader::is_suitable(const Session& session) const {
  // Only the primary sends invalidations, compares replicas, or knows how far REPLICAOF has got.
  const bool is_tracking = session.tracking() != nullptr && session.tracking()->is_on;
  return !is_tracking && session.consistency.read != Level::all &&
         !session.policy.has_fixed_routes && !parts_.runtime.upstream().is_active();
}

bool ReplicaReader::prefetch(const command::Command& command, PartitionIndex partition) {
  return parts_.runtime.values().replica_reads && is_suitable(command) &&
         parts_.replication.requests().prefetch_read(partition);
}

bool ReplicaReader::find_keys(const command::Command& command, Arguments arguments,
                              PlannedKey key) {
  keys_.clear();
  is_split_ = false;
  is_led_here_ = true;
  const auto add = [&](uint32_t position) {
    const bool is_planned = position == key.argument;
    const PartitionIndex partition{
        raw(is_planned ? key.db : parts_.runtime.database_of(arguments[position]))};
    const ReadRole role = parts_.replication.requests().read_role(partition);
    is_led_here_ = is_led_here_ && role == ReadRole::primary;
    is_split_ = is_split_ || (!keys_.empty() && keys_.front().partition != partition);
    keys_.push_back({.name = arguments[position], .partition = partition});
    if (is_planned) keys_.back().hash = key.hash;
    return role != ReadRole::none;
  };
  if (has_one_key(command)) return add(static_cast<uint32_t>(command.first_key));
  if (uses_indexes(command)) {
    // A key without a name stands for the whole partition.
    const ReadRole role = parts_.replication.requests().read_role(PartitionIndex{0});
    is_led_here_ = role == ReadRole::primary;
    keys_.emplace_back();
    return parts_.runtime.partitions() == 1 && role != ReadRole::none;
  }
  const auto found = command::find_keys(command, arguments);
  return found && !found->empty() &&
         std::ranges::all_of(*found, add, &command::FoundKey::position) &&
         (!is_split_ || command.spec->split == command::Split::by_key);
}

// --- barriers -----------------------------------------------------------------------------------

bool ReplicaReader::has_barrier(Session& session) {
  return session.read_barriers != nullptr &&
         session.read_barriers->find(session.next_command()) != nullptr;
}

// Later reads must follow what a transaction or a plan has seen, in any partition.
void ReplicaReader::after_route(Session& session, const command::Command& command, Route route) {
  if (session.read_barriers == nullptr) return;
  switch (route) {
    case Route::in_place:
    case Route::primary:
      // These may become transactions.
      if (command.spec->group == command::CommandGroup::scripting || session.strict_order)
        drop_barriers(session);
      return;
    case Route::sequencer:
    case Route::blocking:
    case Route::split:
    case Route::snapshot:
      return drop_barriers(session);
    case Route::hint:
    case Route::local_replica:
    case Route::barrier:
    case Route::cut_off:
    case Route::cross_slot:
    case Route::moved:
      return;
  }
}

// A read behind SUBSCRIBE, for example, must show the writes whose messages it has missed.
void ReplicaReader::after_other(Session& session, const command::Command& command, Routed routed) {
  if (command.has(command::traces) || command.has(command::sets_levels)) return;
  if (routed == Routed::away ||
      (has_barrier(session) && (session.strict_order || !is_publish(command))))
    drop_barriers(session);
}

void ReplicaReader::on_fork() {
  for (Session* const session : parts_.connections.clients().all()) {
    if (has_barrier(*session)) drop_barriers(*session);
  }
}

ReplicaRead ReplicaReader::check(Session& session, const command::Command& command,
                                 Arguments arguments, PlannedKey key) {
  if (is_lone_read_at_only_primary(parts_, session)) return ReplicaRead::declined;
  if (!parts_.runtime.values().replica_reads || !is_suitable(command) || !is_suitable(session) ||
      may_block(command, arguments) || !find_keys(command, arguments, key)) {
    return ReplicaRead::declined;
  }
  // A primary answers the other levels without a round trip.
  if (is_led_here_ && session.consistency.read != Level::quorum) return ReplicaRead::declined;
  if (session.read_barriers == nullptr) session.read_barriers = std::make_unique<ReadBarriers>();
  const uint64_t number = session.next_command();
  const ReadBarriers::Entry* entry = session.read_barriers->find(number);
  if (entry == nullptr && !is_worth_a_barrier(session)) return ReplicaRead::declined;
  const auto only = is_split_ ? std::nullopt : std::optional(keys_.front().partition);
  if (session.strict_order && session.read_barriers->may_go_back(number, only) &&
      !QUORIS_PLANTED("reads: a strict read ignores a newer read before it")) {
    QUORIS_REACHED("server: a strict read follows a newer one");
    return ReplicaRead::declined;
  }
  const bool is_snapshot =
      is_split_ && (session.strict_order ||
                    parts_.runtime.values().atomic_multi_key_commands != AtomicCommands::never);
  member::LocalRead read{
      .connection = raw(session.id()), .is_strict = session.strict_order, .is_split = is_snapshot};
  // A held read may have to run again, so it would stall the commands behind it.
  // A search does that on any route.
  const bool is_search = uses_indexes(command);
  read.may_hold = !is_split_ && (is_search || session.input_end() == number + 1) &&
                  !parts_.storage.outbox().is_open();
  names_.clear();
  if (!is_split_ && keys_.size() > 1) {
    for (const Key& one : keys_) names_.push_back(one.name);
  }
  std::optional<PartitionIndex> pending;
  for (const Key& one : keys_) {
    read.partition = one.partition;
    read.keys = names_.empty() && !is_search ? Arguments(&one.name, 1) : names_;
    const ReadDecision decision = parts_.replication.requests().check_read(
        read, entry == nullptr ? nullptr : &entry->barrier);
    if (decision == ReadDecision::declined) return ReplicaRead::declined;
    if (decision == ReadDecision::waits) pending = one.partition;
    must_hold_ = decision == ReadDecision::held;
    if (!is_split_) break;
  }
  if (!pending) {
    if (entry == nullptr) return ReplicaRead::declined;
    barrier_began_ns_ = entry->began_ns;
    barrier_mark_ = entry->barrier.mark;
    return ReplicaRead::ready;
  }
  // A command inside another one (CONSISTENCY ONE GET k) can't wait.
  if (parts_.storage.outbox().is_open() || parts_.tracer.is_between()) return ReplicaRead::declined;
  pending_ = *pending;
  return ReplicaRead::waits;
}

void ReplicaReader::await_barrier(Session& session) {
  if (!has_barrier(session)) open_barrier(session);
  const ReadBarriers::Entry* const entry = session.read_barriers->find(session.next_command());
  QUORIS_ASSERT(entry != nullptr);
  session.awaits_barrier = true;
  waiters_.push_back(
      {.session = session.id(), .partition = pending_, .round = entry->barrier.round});
}

// A barrier delays the connection's later commands by a round trip, which a request does not.
bool ReplicaReader::is_worth_a_barrier(Session& session) const {
  // A busy client would always have commands that wait, and so delay its dismissal.
  if (session.is_dismissed) return false;
  // A run would follow the barrier, and can take the local reads too.
  if (session.strict_order && has_remote_read_ahead(parts_, session)) return false;
  if (is_split_) return true;  // as requests, its parts would hold the connection too
  const uint64_t number = session.next_command();
  // Otherwise each read between the transactions of a pipeline would add a round trip.
  if (session.read_barriers->was_held(number)) return false;
  // At the primary, one request costs the same round trip as a barrier.
  if (session.input_end() == number + 1) return !is_led_here_;
  // In one partition, all reads behind a write become requests anyway.
  if (parts_.runtime.partitions() > 1 || !has_buffered_write(session)) return true;
  drop_barriers(session);
  return false;
}

bool ReplicaReader::has_buffered_write(Session& session) const {
  const resp::RequestReader& reader = session.reader();
  const auto writes = [&](const resp::RequestReader::Command& buffered) {
    const command::Command* const command =
        parts_.runtime.commands().find(reader.arguments(buffered).front());
    return command != nullptr && command->may_change_data();
  };
  return std::ranges::any_of(reader.commands().subspan(session.progress.executed), writes);
}

void ReplicaReader::open_barrier(Session& session) {
  const uint64_t ahead = QUORIS_PLANTED("reads: a barrier covers later input") ? 1 : 0;
  member::Requests& requests = parts_.replication.requests();
  if (leads_strict_reads(parts_, session)) static_cast<void>(requests.mark_changes());
  session.read_barriers->add({.barrier = requests.open_barrier(),
                              .end = session.input_end() + ahead,
                              .began_ns = parts_.runtime.turn_began_ns()});
}

void ReplicaReader::cover_input(Session& session) {
  if (session.is_dismissed) return;
  if (session.read_barriers->has_room_for(session.input_end())) open_barrier(session);
}

bool ReplicaReader::look_ahead(Session& session, Arguments arguments) {
  Planned next{.session = &session, .arguments = arguments};
  parts_.exec.dispatcher().plan(next);
  if (next.command == nullptr || !next.command->arity_fits(arguments.size()) ||
      check(session, *next.command, arguments, next.key) != ReplicaRead::waits) {
    return false;
  }
  await_barrier(session);
  return true;
}

bool ReplicaReader::has_work() const {
  return (!waiters_.empty() || !held_.empty()) &&
         parts_.replication.requests().barrier_events() != seen_events_;
}

void ReplicaReader::wake_sessions() {
  if (!has_work()) return;
  member::Requests& requests = parts_.replication.requests();
  seen_events_ = requests.barrier_events();
  release_held();
  Clients& clients = parts_.connections.clients();
  const auto is_pending = [&](const Waiter& waiter) {
    return requests.is_barrier_pending(waiter.partition, waiter.round);
  };
  const auto is_local = [this](const command::Command& command) { return is_suitable(command); };
  // Waiters are nearly in the order of their rounds, so this finds the oldest incomplete round.
  const auto oldest = std::ranges::find_if(waiters_, is_pending);
  const bool is_busy = QUORIS_LIMIT("server: an idle node groups replies",
                                    waiters_.size() >= kBusyFromWaiters, true);
  const uint64_t incomplete = is_busy && oldest != waiters_.end() ? oldest->round : UINT64_MAX;
  for (Waiter& waiter : waiters_) {
    if (waiter.round < incomplete || is_pending(waiter)) continue;
    Session* const session = clients.find(waiter.session);
    if (session == nullptr) continue;
    waiter.partition =
        unconfirmed_partition(parts_, *session, waiter.round, is_local).value_or(waiter.partition);
  }
  const size_t woken = std::erase_if(waiters_, [&](const Waiter& waiter) {
    if (is_pending(waiter)) return false;
    if (Session* const session = clients.find(waiter.session)) {
      session->awaits_barrier = false;
      clients.wake(*session);
    }
    return true;
  });
  // The changes that came with the confirmation must be logged, or their replicas are not stable.
  if (woken > 0 && requests.has_unlogged_changes()) parts_.storage.outbox().end_turn();
}

// --- running ------------------------------------------------------------------------------------

ReplicaRead ReplicaReader::prepare(Session& session, const command::Command& command,
                                   Arguments arguments, PlannedKey key) {
  const ReplicaRead state = check(session, command, arguments, key);
  return state == ReplicaRead::ready && !look_up_keys(session.db) ? ReplicaRead::declined : state;
}

void ReplicaReader::read(Session& session, const command::Command& command, Arguments arguments,
                         PlannedKey key, resp::ReplyWriter& reply) {
  QUORIS_REACHED(is_led_here_ ? "server: a primary reads behind a barrier"
                              : "server: a replica reads behind a barrier");
  if (parts_.tracer.is_between()) [[unlikely]]
    parts_.tracer.note_local_read(barrier_began_ns_);
  if (must_hold_) [[unlikely]]
    return run_and_hold(session, command, arguments, key);
  // Keys that have not changed show the moment at which the barrier was opened.
  if (!is_split_ && leads_strict_reads(parts_, session) &&
      parts_.replication.requests().has_changed(
          names_.empty() ? Arguments(&keys_.front().name, 1) : names_, barrier_mark_)) {
    session.read_barriers->note_newer(keys_.front().partition, session.input_end());
  }
  run(session, command, arguments, key, reply);
  if (constexpr size_t kKeptKeysMax = 16'384; arguments.size() > kKeptKeysMax) [[unlikely]] {
    std::vector<Key>().swap(keys_);
    std::vector<std::string_view>().swap(names_);
  }
  if (session.out().size() >= Replies::kCheckBytes) {
    parts_.connections.replies().check_limit(session);
  }
  count_read(asked_at(session.consistency, false),
             parts_.exec.dispatcher().clock_ns() - barrier_began_ns_);
}

void ReplicaReader::count_read(AskedAt asked, uint64_t took_ns) {
  ++reads_;
  parts_.driver.count(asked, member::Outcome::done, took_ns);
}

bool ReplicaReader::look_up_keys(DbIndex database) {
  store::Store& store = parts_.storage.store();
  const store::PartitionLayout layout = parts_.runtime.layout();
  const int64_t soon_ms = parts_.runtime.data_time_ms() + kExpiryMarginMs;
  keyspaces_.clear();
  for (Key& key : keys_) {
    keyspaces_.push_back(layout.keyspace(key.partition, database));
    store::Keyspace& keyspace = store.db(keyspaces_.back());
    const bool needs_clocks =
        !is_led_here_ && parts_.replication.requests().wants_access(key.partition);
    if (!keyspace.has_times() && !needs_clocks) continue;
    const store::Key* const entry =
        keyspace.find(key.hash ? store::HashedKey{.bytes = key.name, .hash = *key.hash}
                               : keyspace.hashed(key.name));
    if (entry == nullptr) continue;
    if (has_expired_data(*entry, soon_ms) &&
        !QUORIS_PLANTED("reads: a local read decides on expiry")) {
      return false;
    }
    if (!needs_clocks) continue;
    key.keyspace = &keyspace;
    key.access = entry->access();
  }
  return true;
}

void ReplicaReader::run(Session& session, const command::Command& command, Arguments arguments,
                        PlannedKey key, resp::ReplyWriter& reply) {
  LocalCaller caller(session, keyspaces_.front());
  caller.keeps_expired = true;
  if (is_split_) caller.databases = keyspaces_;
  // An error is counted as the command runs. In `reply` it would count again, as the router's.
  resp::ReplyWriter writer(reply.out(), session.protocol);
  parts_.exec.dispatcher().read_for(caller, command, arguments, writer, key);
  for (const Key& one : keys_) {
    // Loading a cold value has moved its entry.
    const store::Key* const entry =
        one.keyspace == nullptr ? nullptr : one.keyspace->find(one.keyspace->hashed(one.name));
    if (entry == nullptr || entry->access() == one.access) continue;
    parts_.replication.requests().note_access(one.partition, session.db, one.name, entry->access());
  }
}

// --- held replies -------------------------------------------------------------------------------

// Sends the reply once the changes that it shows are committed, or else asks the primary.
class ReplicaReader::HeldPlan final : public Plan {
 public:
  HeldPlan(Held& held, const ByteChain& reply, Request retry)
      : held_(held), retry_(std::move(retry)) {
    reply.copy_to(reply_);
  }

  Step start(const PlanContext& context) override {
    partition_count_ = context.partition_count();
    return step::Suspend{&held_.resume};
  }

  Step next(const PlanContext& context, Responses responses) override {
    if (!responses.empty()) return step::Reply{responses.front().reply};
    if (held_.is_committed || QUORIS_PLANTED("reads: a held reply is sent when its wait fails")) {
      return step::Reply{std::move(reply_)};
    }
    // After the split, the request's partition may no longer have its keys.
    if (partition_count_ != context.partition_count()) {
      return step::Reply{std::string(command::errors::kNoPrimary)};
    }
    return send_one(std::move(retry_));
  }

 private:
  Held& held_;  // valid until the first call of next() returns
  std::string reply_;
  Request retry_;
  uint32_t partition_count_ = 0;
};

void ReplicaReader::run_and_hold(Session& session, const command::Command& command,
                                 Arguments arguments, PlannedKey key) {
  const PartitionIndex partition = keys_.front().partition;
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, session.protocol);
  run(session, command, arguments, key, reply);
  Held& held = hold(partition, asked_at(session.consistency, false), barrier_began_ns_);
  Request retry = Request::of(
      session.consistency, partition, true,
      encode_command(session, arguments, needs_rules(command) ? session.bound_by : nullptr));
  if (command.has(command::fast) && !uses_indexes(command))
    retry.allow_replicas(keys_.front().name, keys_.size());
  drop_barriers(session);  // the read may become a request
  parts_.driver.run(session, std::make_unique<HeldPlan>(held, bytes, std::move(retry)));
}

ReplicaReader::Held& ReplicaReader::hold(PartitionIndex partition, AskedAt asked,
                                         uint64_t began_ns) {
  held_.push_back({.read = parts_.replication.requests().hold_read(partition),
                   .asked = asked,
                   .began_ns = began_ns});
  return held_.back();
}

void ReplicaReader::release_held() {
  for (auto held = held_.begin(); held != held_.end();) {
    const ReadDecision decision = parts_.replication.requests().check_held(held->read);
    if (decision == ReadDecision::waits) {
      ++held;
      continue;
    }
    held->is_committed = decision == ReadDecision::ready;
    if (held->is_committed) {
      count_read(held->asked, parts_.runtime.env().clock.monotonic_ns() - held->began_ns);
    }
    held->resume();
    held = held_.erase(held);
  }
}

}  // namespace quoris::server
