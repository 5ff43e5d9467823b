#include "cluster/data/coordinator/connection_order.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/hints/hint_delivery.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// At this size the set of redirected scripts starts again. Each is then redirected once more.
constexpr size_t kRedirectedScriptsMax = 10'000;

// Up to this many requests between two transactions run at the sequencer too. Each change between
// the sequencer and the primaries costs some round trips, in which the sequencer could run about
// this many. With more, one node would do work that all could share.
constexpr size_t kJoinedMax = 128;

// A script returns after this many calls in a row have stayed in their partitions. With fewer, a
// script that often crosses would often be run twice. With more, a rare crossing would keep more
// calls at the sequencer.
uint32_t stays_before_return() {
  return QUORIS_LIMIT("data: a script returns after one call", 16U, 1U);
}

}  // namespace

// --- the lists ----------------------------------------------------------------------------------

ConnectionOrder::Connection* ConnectionOrder::find(uint64_t id) {
  Connection*& cached = found_[id % found_.size()];
  if (cached != nullptr && cached->id == id) return cached;
  const auto found = connections_.find(id);
  return cached = found == connections_.end() ? nullptr : &found->second;
}

ConnectionOrder::Connection& ConnectionOrder::at(uint64_t id) {
  if (Connection* const known = find(id)) return *known;
  Connection& connection = connections_[id];
  connection.id = id;
  return connection;
}

ConnectionOrder::Entry& ConnectionOrder::entry_of(Connection& connection, uint64_t number) {
  QUORIS_ASSERT(number - connection.first_number < connection.entries.size());
  return connection.entries[number - connection.first_number];
}

OrderedWork ConnectionOrder::work_in_partition(const Command& command) const {
  OrderedWork work{.kind = command.runs_script ? Work::script : Work::request,
                   .partition = command.partition,
                   .order = command.order};
  work.order.is_fence =
      (command.script != 0 && has_returned(command.script)) ||
      (command.may_block && !QUORIS_PLANTED("segments: other lanes overtake a pop"));
  return work;
}

OrderedWork ConnectionOrder::work_of(const Command& command) const {
  if (is_for_sequencer(command)) return {.kind = Work::transaction};
  OrderedWork work = work_in_partition(command);
  work.order.is_voted = command.is_read && command.read == Level::all;
  return work;
}

// Returns the number of the entry's ticket.
uint64_t ConnectionOrder::append(Connection& connection, Entry&& entry) {
  const bool is_held = entry.state == State::held;
  connection.open.add(entry.work, is_held);
  connection.entries.push_back(std::move(entry));
  if (is_held) schedule(connection);
  return connection.first_number + connection.entries.size() - 1;
}

void ConnectionOrder::drop_ended(Connection& connection) {
  while (!connection.entries.empty() && connection.entries.front().state == State::ended) {
    connection.entries.pop_front();
    ++connection.first_number;
  }
}

void ConnectionOrder::schedule(Connection& connection) {
  connection.has_waiting = true;
  if (!std::exchange(connection.is_due, true)) due_.push_back(connection.id);
}

// --- adding work --------------------------------------------------------------------------------

void ConnectionOrder::submit(Command&& command, Ended&& ended) {
  Connection& connection = at(command.connection);
  const OrderedWork work = work_of(command);
  if (work.kind == Work::transaction) join_transactions(connection);
  if (may_start(connection, work)) [[likely]] {
    if (work.kind == Work::transaction) command.partition = sequencer();
    // A probe of WAIT may outlive its command, so nothing waits for it.
    if (!command.is_probe) {
      command.ticket = append(connection, {.work = work, .state = State::started});
    }
    return coordinator_->submit(std::move(command), std::move(ended));
  }
  extend_group(connection, work.order);
  command.now_us = 0;
  Entry held{.work = work, .ended = std::move(ended)};
  if (work.order.is_strict && may_be_sequenced(work)) {
    QUORIS_REACHED("data: a strict request becomes a transaction");
    held.join_transactions();
  }
  held.command = std::make_unique<Command>(std::move(command));
  append(connection, std::move(held));
}

void ConnectionOrder::add_started(Command& command) {
  const OrderedWork work = work_in_partition(command);
  command.ticket = append(at(command.connection), {.work = work, .state = State::started});
}

Ticket ConnectionOrder::open(uint64_t connection, const OrderedWork& work, Ended&& resume) {
  const State state = work.kind == Work::message ? State::held : State::started;
  return {
      .connection = connection,
      .number = append(at(connection), {.work = work, .state = state, .ended = std::move(resume)})};
}

bool ConnectionOrder::may_be_sequenced(const OrderedWork& work) const {
  const member::Sequencing sequencing = work.order.sequencing;
  if (!work.is_for_partition() || sequencing == member::Sequencing::never) return false;
  if (sequencing == member::Sequencing::always) return true;
  if (work.kind == Work::request && context_.can_delegate()) return true;
  if (sequencing == member::Sequencing::if_delegated) return false;
  const topology::Partition* const own = context_.entry(work.partition);
  const topology::Partition* const first = context_.entry(sequencer());
  return own != nullptr && first != nullptr &&
         topology::contains(own->replicas, first->primary.node) &&
         topology::contains(own->settled(), first->primary.node);
}

// Turns the requests between the last transaction and a new one into transactions, if all can be.
void ConnectionOrder::join_transactions(Connection& connection) const {
  Entry* const end = connection.entries.end();
  Entry* first = end;
  for (; first != connection.entries.begin() && first[-1].work.kind != Work::transaction; --first) {
    const Entry& one = first[-1];
    // A script stays with its primary, so that this node learns whether it needs other partitions.
    if (static_cast<size_t>(end - first) == kJoinedMax || one.state != State::held ||
        one.work.kind == Work::script || !may_be_sequenced(one.work)) {
      return;
    }
  }
  if (first == end || first == connection.entries.begin()) return;
  QUORIS_REACHED("data: requests between transactions join them");
  if (QUORIS_PLANTED("order: a transaction overtakes the requests that join it")) {
    connection.open = {};
  }
  for (; first != end; ++first) first->join_transactions();
}

// Tells the held writes at the end of the list that a write of the same key follows them.
void ConnectionOrder::extend_group(Connection& connection, const Order& next) {
  if (next.key == 0 || next.rank == WriteRank::none) return;
  for (size_t i = connection.entries.size(); i-- > 0;) {
    Order& earlier = connection.entries[i].work.order;
    const WriteRank lowest =
        earlier.group_rank == WriteRank::none ? earlier.rank : earlier.group_rank;
    if (earlier.key != next.key || lowest <= next.rank) return;
    earlier.group_rank = next.rank;
  }
}

// A write behind a held write of the same key takes that one's rank, if it is higher. Otherwise
// each pair in LPUSH a, LTRIM a, LPUSH b, LTRIM b would wait for the pair before it. Other writes
// still wait for it by its own rank.
void ConnectionOrder::inherit_rank(Connection& connection, size_t index) {
  Order& own = connection.entries[index].work.order;
  if (own.key == 0 || own.rank == WriteRank::none || own.rank >= WriteRank::push) return;
  while (index-- > 0) {
    const Entry& earlier = connection.entries[index];
    if (earlier.work.order.key != own.key || earlier.work.order.rank == WriteRank::none) continue;
    if (earlier.state == State::held && earlier.work.order.rank > own.rank) {
      own.own_rank = std::exchange(own.rank, earlier.work.order.rank);
    }
    return;
  }
}

// --- questions ----------------------------------------------------------------------------------

bool ConnectionOrder::may_start(uint64_t connection, const OrderedWork& work) {
  Connection* const known = find(connection);
  return known == nullptr ? !may_miss_uncertain_join(work) : may_start(*known, work);
}

bool ConnectionOrder::may_start(Connection& connection, const OrderedWork& work) {
  if (may_miss_uncertain_join(work)) [[unlikely]] {
    connection.unsettled.try_emplace(sequencer(), Unsettled{.is_foreign = true});
  }
  for (const auto& [partition, unsettled] : connection.unsettled) {
    if (must_follow(work, partition, unsettled)) return false;
  }
  if (connection.open.may_start(work)) return true;
  if (!connection.is_stale || connection.has_waiting) return false;
  scan(connection);  // nothing waits, so this only renews the summary
  return connection.open.may_start(work);
}

void ConnectionOrder::await(uint64_t connection, const OrderedWork& work,
                            std::function<void()> wake) {
  Connection& waiting = at(connection);
  waiting.awaited = work;
  waiting.wake = std::move(wake);
  waiting.has_waiting = true;
  if (waiting.is_stale) schedule(waiting);
}

void ConnectionOrder::fail_held(uint64_t connection, member::Held which) {
  Connection* const known = find(connection);
  if (known == nullptr || !known->has_waiting) return;
  known->failing = std::max(known->failing, which);
  schedule(*known);
}

// A plan that waits for nothing, such as WAIT for too many replicas, is dropped with its session.
void ConnectionOrder::forget(uint64_t connection) {
  Connection* const known = find(connection);
  if (known == nullptr) return;
  known->wake = nullptr;
  const auto is_plan = [](const Entry& one) {
    return one.work.kind == Work::plan && one.state != State::ended;
  };
  const Entry* const plan = std::ranges::find_if(known->entries, is_plan);
  if (plan == known->entries.end()) return;
  const auto index = static_cast<uint64_t>(plan - known->entries.begin());
  close({.connection = connection, .number = known->first_number + index});
}

// --- ending work --------------------------------------------------------------------------------

void ConnectionOrder::close(Ticket ticket) {
  if (ticket.number == 0) return;
  Connection& connection = at(ticket.connection);
  Entry& entry = entry_of(connection, ticket.number);
  entry.state = State::ended;
  entry.ended = nullptr;
  drop_ended(connection);
  connection.is_stale = !connection.entries.empty();
  if (!connection.is_stale) connection.open = {};
  if (connection.has_waiting) schedule(connection);
}

void ConnectionOrder::on_ended(const Command& command, Outcome outcome) {
  if (outcome == Outcome::uncertain) {
    note_unsettled(command.connection, command.partition, command.order.lowest_rank());
    if (command.partition == sequencer() && command.ticket != 0) {
      const Entry& entry = entry_of(at(command.connection), command.ticket);
      if (entry.has_joined) uncertain_joins_.insert(entry.work.partition);
    }
  }
  close({.connection = command.connection, .number = command.ticket});
}

void ConnectionOrder::note_answered(Ticket split_read) {
  Connection& connection = at(split_read.connection);
  entry_of(connection, split_read.number).state = State::answered;
  schedule(connection);
}

void ConnectionOrder::on_parked(const OpenRequest& request) {
  Connection& connection = at(request.command.connection);
  Entry& entry = entry_of(connection, request.command.ticket);
  if (request.command.partition == sequencer()) {
    member::Footprint& footprint = context_.footprint();
    context_.transactions().find_footprint(request.command.content, footprint);
    QUORIS_ASSERT(!footprint.keys.empty());
    entry.work.partition = context_.partition_of(footprint.keys.front().name);
  } else {
    note_redirected(request.command.script);
  }
  entry.state = State::parked;
  entry.parked_id = request.id;
  connection.open.add({.kind = Work::transaction}, true);
  schedule(connection);
}

void ConnectionOrder::on_pop_lost(const Command& pop, std::vector<SuspendedRequest>&& later) {
  Connection& connection = at(pop.connection);
  QUORIS_ASSERT(connection.lost_pop == 0);
  connection.lost_pop = pop.ticket;
  connection.suspended = std::move(later);
  entry_of(connection, pop.ticket).state = State::redirected;
  connection.open.add({.kind = Work::transaction}, true);
  schedule(connection);
}

void ConnectionOrder::resume_lane(uint64_t connection, bool may_run) {
  Connection& known = at(connection);
  const uint64_t ticket = std::exchange(known.lost_pop, 0);
  std::vector<SuspendedRequest> requests = std::exchange(known.suspended, {});
  // The rest of the pop's segment shares its ticket.
  const bool is_shared = !requests.empty() && requests.front().command.ticket == ticket;
  for (SuspendedRequest& one : requests) one.may_run = one.may_run && may_run;
  entry_of(known, ticket).state = State::started;
  known.is_stale = true;
  schedule(known);
  if (!may_run) known.failing = member::Held::all;
  coordinator_->resubmit(std::move(requests));
  if (!is_shared) close({.connection = connection, .number = ticket});
}

// --- redirected scripts -------------------------------------------------------------------------

bool ConnectionOrder::is_redirected(uint64_t script) const {
  const auto found = scripts_.find(script);
  return found != scripts_.end() && found->second > 0;
}

bool ConnectionOrder::has_returned(uint64_t script) const {
  const auto found = scripts_.find(script);
  return found != scripts_.end() && found->second == 0;
}

void ConnectionOrder::note_redirected(uint64_t script) {
  if (scripts_.size() >=
      QUORIS_LIMIT("age: one redirected script is known", kRedirectedScriptsMax, 1))
    scripts_.clear();
  scripts_[script] = stays_before_return();
}

void ConnectionOrder::note_sequenced(uint64_t script, bool has_stayed) {
  const auto found = scripts_.find(script);
  if (found == scripts_.end()) return;
  uint32_t& missing = found->second;
  if (!has_stayed) {
    missing = stays_before_return();
  } else if (missing > 0 && --missing == 0) {
    QUORIS_REACHED("data: a script returns to its primaries");
  }
}

// --- unsettled partitions -----------------------------------------------------------------------

void ConnectionOrder::note_unsettled(uint64_t connection, PartitionIndex partition,
                                     WriteRank rank) {
  if (QUORIS_PLANTED("transactions: hints and uncertain writes are not awaited")) return;
  Unsettled& unsettled = at(connection).unsettled[partition];
  if (rank != WriteRank::none && (unsettled.rank == WriteRank::none || rank < unsettled.rank)) {
    unsettled.rank = rank;
  }
  unsettled.has_uncertain_write = unsettled.has_uncertain_write || rank != WriteRank::none;
  unsettled.noted_us = 0;
  unsettled.is_foreign = false;
  unsettled.probe = 0;  // a probe in flight is ahead of this write
}

bool ConnectionOrder::is_unsettled(PartitionIndex partition) const {
  return coordinator_->is_unsettled(partition) ||
         (partition != sequencer() && context_.hint_delivery().hints().size() > 0);
}

// A client can't know that its command went to the sequencer, so it may look for the effect on any
// connection.
bool ConnectionOrder::may_miss_uncertain_join(const OrderedWork& work) const {
  return has_uncertain_joins() && (work.is_for_partition() || work.kind == Work::local_read) &&
         work.order.rank == WriteRank::none && uncertain_joins_.contains(work.partition) &&
         !QUORIS_PLANTED("order: a read overtakes an uncertain command at the sequencer");
}

bool ConnectionOrder::must_follow(const OrderedWork& work, PartitionIndex partition,
                                  const Unsettled& unsettled) const {
  const bool may_follow = work.kind <= Work::message || work.kind == Work::local_read;
  if (!may_follow || !is_unsettled(partition)) return false;
  if (unsettled.is_foreign) return may_miss_uncertain_join(work);
  // Within one lane, a cancellation or a hint is sent ahead of the next request.
  if (work.kind == Work::transaction) return partition != sequencer();
  if (work.is_for_partition() && work.partition == partition) return false;
  if (partition == sequencer() || work.order.is_fence) return true;
  // A client that stores a hint has chosen to go on while that partition is away.
  if (work.order.is_strict) return unsettled.has_uncertain_write;
  return unsettled.rank != WriteRank::none && unsettled.rank < work.order.rank &&
         !QUORIS_PLANTED("order: a write overtakes an uncertain write of a lower rank");
}

bool ConnectionOrder::has_failed_probe(const Connection& connection,
                                       const OrderedWork& work) const {
  return std::ranges::any_of(connection.unsettled, [&](const auto& one) {
    return one.second.has_probe_failed && must_follow(work, one.first, one.second);
  });
}

bool ConnectionOrder::awaits_probes(Connection& connection, const OrderedWork& work) {
  bool waits = false;
  for (auto& [partition, unsettled] : connection.unsettled) {
    if (!must_follow(work, partition, unsettled)) continue;
    // A probe can't pass a parked script in its lane, whose redirect was a confirmed answer anyway.
    const auto is_parked_there = [there = partition](const Entry& one) {
      return one.is_parked() && one.work.partition == there;
    };
    if (std::ranges::any_of(connection.entries, is_parked_there)) continue;
    if (unsettled.probe == 0) send_probe(connection, partition);
    waits = true;
  }
  return waits;
}

// While most replicas of a partition are down, no read at QUORUM succeeds. Its primary can still
// tell that the write has run there or never will, so that it overwrites nothing later.
Level ConnectionOrder::probe_level(PartitionIndex partition) const {
  const topology::Partition* const entry = context_.entry(partition);
  if (entry == nullptr || partition == sequencer() || context_.hint_delivery().hints().size() > 0 ||
      QUORIS_PLANTED("order: a settled write fails its connection")) {
    return Level::quorum;
  }
  const auto down = std::ranges::count_if(entry->replicas, [this](NodeNumber node) {
    const topology::Member* const member = context_.map().find(node);
    return member != nullptr && member->state == topology::MemberState::down;
  });
  return 2 * static_cast<size_t>(down) >= entry->replicas.size() ? Level::one : Level::quorum;
}

void ConnectionOrder::send_probe(Connection& connection, PartitionIndex partition) {
  QUORIS_REACHED("data: a probe settles a hint or an uncertain write");
  const uint64_t probe = coordinator_->last_id() + 1;
  connection.unsettled[partition].probe = probe;
  const auto ended = [this, id = connection.id, partition, probe](Outcome outcome, std::string&&) {
    Connection& owner = at(id);
    schedule(owner);
    const auto unsettled = owner.unsettled.find(partition);
    if (unsettled == owner.unsettled.end() || unsettled->second.probe != probe) return;
    unsettled->second.probe = 0;
    unsettled->second.has_probe_failed = true;
    if (outcome == Outcome::done) owner.unsettled.erase(unsettled);
  };
  coordinator_->submit({.connection = connection.id,
                        .partition = partition,
                        .read = probe_level(partition),
                        .is_read = true,
                        .content = context_.transactions().empty_request()},
                       ended);
}

// --- starting held work -------------------------------------------------------------------------

void ConnectionOrder::try_start(Connection& connection, size_t index, Callbacks& callbacks) {
  Entry& entry = connection.entries[index];
  // Another call of the same script may have been redirected while this one waited.
  if (entry.work.kind == Work::script) entry.work = work_of(*entry.command);
  const OpenWork& ahead = connection.open;
  if (!ahead.has(Work::transaction) && !std::exchange(entry.has_final_rank, true) &&
      ahead.is_slot_held(entry.work)) {
    inherit_rank(connection, index);
  }
  // Nothing overtakes a held transaction or a strict request.
  const bool is_suffix = entry.work.kind == Work::transaction || ahead.has(Work::transaction) ||
                         entry.work.order.is_strict;
  if (is_suffix && connection.failing == member::Held::suffix) {
    connection.failing = member::Held::all;
  }
  const bool has_failed =
      connection.failing == member::Held::all || has_failed_probe(connection, entry.work);
  if (!has_failed && (!ahead.may_start(entry.work) || awaits_probes(connection, entry.work)))
    return;
  const std::unique_ptr<Command> command = std::move(entry.command);
  if (command == nullptr || has_failed) {
    entry.state = command == nullptr ? State::started : State::ended;
    callbacks.emplace_back([ended = std::move(entry.ended), has_failed] {
      ended(has_failed ? Outcome::refused : Outcome::done, {});
    });
    return;
  }
  QUORIS_REACHED("data: a held request starts");
  entry.state = command->is_probe ? State::ended : State::started;
  if (!command->is_probe) command->ticket = connection.first_number + index;
  if (entry.work.kind == Work::transaction) {
    command->partition = sequencer();
    command->key.clear();  // replicas can't answer for the sequencer
    command->has_keys = false;
  }
  coordinator_->submit(std::move(*command), std::move(entry.ended));
}

void ConnectionOrder::try_redirect(Connection& connection, Entry& entry, Callbacks& callbacks) {
  const uint64_t id = entry.parked_id;
  // The primary refuses the lane's later requests only while it believes that the script is open.
  // One that is still in flight when the script ends could run, or be refused, out of order.
  if (coordinator_->has_sent_successor(id) &&
      !QUORIS_PLANTED("transactions: a redirect doesn't wait for requests in flight")) {
    QUORIS_REACHED("data: a redirect waits for a request in flight");
    return next_turn_.push_back(connection.id);
  }
  // A returned command needs no probe: its answer has shown that all earlier ones are decided.
  if (entry.work.kind == Work::transaction) {
    if (!connection.open.may_start({.partition = entry.work.partition})) return;
    entry.state = State::redirected;
    return coordinator_->redirect(id, entry.work.partition);
  }
  const OrderedWork copy{.kind = Work::transaction};
  if (!connection.open.may_start(copy)) return;
  const bool has_failed = has_failed_probe(connection, copy);
  if (!has_failed && awaits_probes(connection, copy)) return;
  entry.state = State::redirected;
  if (!has_failed) return coordinator_->redirect(id, sequencer());
  callbacks.emplace_back([this, id] { coordinator_->end_parked(id, Outcome::refused, {}); });
}

// Split reads end in their order. If one is sent again, so are the later ones, or they could show
// older data than it does.
void ConnectionOrder::resume_split_reads(Connection& connection) {
  bool must_repeat = false;
  const uint64_t end = connection.first_number + connection.entries.size();
  for (uint64_t number = connection.first_number; number < end;
       number = std::max(number + 1, connection.first_number)) {
    Entry& read = entry_of(connection, number);
    const Work kind = read.work.kind;
    if (read.state == State::ended || (kind != Work::split_read && kind != Work::batched_read)) {
      continue;
    }
    if (read.state != State::answered && !must_repeat) return;
    read.state = State::started;
    read.work.kind = Work::split_read;  // a repeated read is never batched
    Ended resume = std::move(read.ended);
    resume(must_repeat ? Outcome::refused : Outcome::done, {});
    if (number < connection.first_number || entry_of(connection, number).state == State::ended) {
      continue;
    }
    entry_of(connection, number).ended = std::move(resume);
    connection.is_stale = true;
    if (QUORIS_PLANTED("server: a batched read is repeated behind a later one")) continue;
    must_repeat = true;
  }
}

// Renews the connection's summary, and starts what the summary of its predecessors allows.
void ConnectionOrder::scan(Connection& connection) {
  Callbacks callbacks;
  connection.open = {};
  connection.is_stale = connection.has_waiting = false;
  for (size_t i = 0; i < connection.entries.size(); ++i) {
    Entry& entry = connection.entries[i];
    if (entry.state == State::held) try_start(connection, i, callbacks);
    if (entry.state == State::parked) try_redirect(connection, entry, callbacks);
    if (entry.state == State::ended) continue;
    connection.open.add(entry.work, entry.state == State::held);
    if (entry.is_parked()) connection.open.add({.kind = Work::transaction}, true);
    if (entry.state != State::started) connection.has_waiting = true;
  }
  drop_ended(connection);
  connection.failing = member::Held::none;
  // A failed probe fails the work that has waited for it. Later single-partition writes go ahead,
  // or one partition's outage would fail the connection's writes to all others.
  for (auto& [partition, unsettled] : connection.unsettled) {
    if (std::exchange(unsettled.has_probe_failed, false)) unsettled.rank = WriteRank::none;
  }
  if (connection.wake != nullptr && connection.open.may_start(connection.awaited)) {
    callbacks.push_back(std::exchange(connection.wake, nullptr));
  }
  if (connection.wake != nullptr) connection.has_waiting = true;
  for (const auto& callback : callbacks) callback();
}

void ConnectionOrder::advance() {
  for (const uint64_t id : std::exchange(next_turn_, {})) schedule(at(id));
  // Callbacks may make more connections due.
  for (size_t i = 0; i < due_.size(); ++i) {  // NOLINT(modernize-loop-convert): `due_` grows
    Connection& connection = at(due_[i]);
    if (connection.open.has(Work::split_read) || connection.open.has(Work::batched_read)) {
      resume_split_reads(connection);
    }
    connection.is_due = false;
    scan(connection);
  }
  due_.clear();
}

void ConnectionOrder::on_fork() {
  const HintStore& hints = context_.hint_delivery().hints();
  for (auto& [id, connection] : connections_) {
    fail_held(id, member::Held::all);
    for (SuspendedRequest& one : connection.suspended) one.may_run = false;
    if (connection.unsettled.empty()) continue;
    // Any of the node's hints may be this connection's.
    for (uint16_t i = 0; i < context_.partitions(); ++i) {
      const PartitionIndex partition{i};
      if (hints.waiting_for(partition) != 0) note_unsettled(id, partition, WriteRank::none);
    }
  }
  std::ranges::sort(due_);  // the order of `connections_` is not deterministic
}

void ConnectionOrder::prune() {
  const uint64_t now_us = context_.now_us();
  const bool has_hints = context_.hint_delivery().hints().size() > 0;
  found_.fill(nullptr);
  if (!has_uncertain_joins()) uncertain_joins_.clear();
  for (auto next = connections_.begin(); next != connections_.end();) {
    Connection& connection = next->second;
    for (auto& [partition, unsettled] : connection.unsettled) {
      if (unsettled.noted_us == 0) unsettled.noted_us = now_us;
    }
    std::erase_if(connection.unsettled, [&](const auto& one) {
      const bool is_old = now_us > one.second.noted_us + member::timing().uncertain_write_ttl_us;
      return !is_unsettled(one.first) || (is_old && !has_hints);
    });
    const bool is_idle =
        connection.entries.empty() && connection.unsettled.empty() && !connection.has_waiting;
    next = is_idle ? connections_.erase(next) : std::next(next);
  }
}

}  // namespace quoris::data
