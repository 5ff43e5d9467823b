// ReplicationChecker: follows each request from its coordinator to its primary and back.
#include <fmt/format.h>

#include <algorithm>

#include "base/hash.h"
#include "cluster/data/coordinator/lanes.h"
#include "cluster/data/transactions/records.h"
#include "routing/remote_request.h"
#include "sim/check/replication_checker.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"
#include "store/partition_layout.h"

namespace quoris::sim {

namespace {

uint64_t hash_of_key(DbIndex database, std::string_view key) {
  return hash_bytes(key, {}) + raw(database);
}

// Older requests and writes are forgotten, and no longer checked.
constexpr size_t kRememberedMax = 128;

template <class Value>
void remember(std::map<uint64_t, Value>& by_id, uint64_t id, const Value& value) {
  by_id.insert_or_assign(id, value);
  if (by_id.size() > kRememberedMax) by_id.erase(by_id.begin());
}

}  // namespace

ReplicationChecker::Requests* ReplicationChecker::requests_of(const data::Origin& origin,
                                                              PartitionIndex index) {
  if (raw(index) >= states_.size()) return nullptr;
  auto& requests = states_[raw(index)].requests;
  if (!has_second_founder()) return &requests[{origin.node, origin.boot}];
  requests.clear();  // they would have gaps
  return nullptr;
}

ReplicationChecker::Requests* ReplicationChecker::requests_of(const data::Coordinator& coordinator,
                                                              PartitionIndex index) {
  for (size_t i = 0; i < world().nodes(); ++i) {
    Machine& machine = world().machine(i);
    const data::Replicator* const replicator = replicator_of(machine);
    if (replicator == nullptr || &replicator->coordinator() != &coordinator) continue;
    return requests_of({.node = machine.member()->number(), .boot = machine.member()->boot()},
                       index);
  }
  return nullptr;
}

// --- levels -------------------------------------------------------------------------------------

void ReplicationChecker::on_request(const data::Origin& origin, const data::Request& request) {
  const Level level = request.is_read ? request.read : request.write;
  current_sender_ = origin.node;
  Requests* const requests = requests_of(origin, request.where.partition);
  if (requests == nullptr) return;
  remember(requests->unanswered, request.id, {request.attempt, level});
  requests->last_handled = std::max(requests->last_handled, request.id);
  check_lookup(origin, request, *requests);
  const auto& replicas = states_[raw(request.where.partition)].replicas;
  const auto sender = replicas.find(origin.node);
  if (sender != replicas.end() && sender->second.fence > request.where.epoch &&
      std::pair(origin.boot, request.id) > sender->second.last_unfenced_request) {
    current_sender_ = NodeNumber{0};
  }
}

void ReplicationChecker::note_sender_of_read(uint64_t step) {
  remember(senders_, step, current_sender_);
}

// A read that is no longer remembered counts as confirmed.
bool ReplicationChecker::is_confirmed_by_sender(const Reply& reply) const {
  const auto sender = senders_.find(reply.read);
  return sender == senders_.end() || sender->second == reply.confirmer;
}

void ReplicationChecker::on_answer(PartitionIndex index, const topology::Partition& entry,
                                   const data::Origin& origin, const data::Answer& answer,
                                   uint64_t count) {
  if (listener_ != nullptr) listener_->on_answer(index, entry, origin, answer, count);
  Requests* const requests = requests_of(origin, index);
  if (requests == nullptr) return;
  const auto asked = requests->unanswered.find(answer.id);
  if (asked == requests->unanswered.end() || asked->second.first != answer.attempt) return;
  const Level level = asked->second.second;
  requests->unanswered.erase(asked);
  if (answer.outcome != data::Outcome::done || level < Level::quorum) return;
  const data::Position position{.synced = entry.epoch, .count = count};
  if (is_on_majority(index, entry.replicas, position)) return;
  complain_of(index,
              fmt::format("request {} of node {} is answered before a majority has logged {}",
                          answer.id, raw(origin.node), position_text(position)));
}

// --- exactly once -------------------------------------------------------------------------------

// A retry would run a second time if the table had neither the result nor a record of dropping it.
void ReplicationChecker::check_result(const data::Origin& origin, const data::Request& request) {
  const PartitionIndex index = request.where.partition;
  for (size_t i = 0; i < world().nodes(); ++i) {
    const data::Replicator* const replicator = replicator_of(world().machine(i));
    if (replicator == nullptr) continue;
    const data::Partition& partition = partition_on(world().machine(i), index);
    if (!partition.is_led_here() || partition.entry().epoch != request.where.epoch) continue;
    const std::optional<data::ResultSnapshot> table = partition.replica().results().snapshot();
    const auto knows_it = [&](const data::Results& kept) {
      if (kept.origin.node != origin.node) return false;
      return kept.origin.boot > origin.boot || request.id < kept.floor ||
             std::ranges::count(kept.results, request.id, &data::RequestResult::id) > 0;
    };
    if (!table || std::ranges::any_of(table->origins, knows_it)) return;
    complain_of(index, fmt::format("request {} of node {} has run, but the result table denies it",
                                   request.id, raw(origin.node)));
  }
}

// The reply of the run in place would hide what the second run has done.
void ReplicationChecker::check_lookup(const data::Origin& origin, const data::Request& request,
                                      Requests& requests) {
  if (!request.retry || request.attempt == 1) return;
  const std::optional<data::Lookup>& lookup = request.retry->lookup;
  if (!lookup) return remember(requests.reruns, request.id, request.attempt);
  const auto rerun = requests.reruns.find(request.id);
  if (!lookup->in_place || rerun == requests.reruns.end() || rerun->second > request.attempt)
    return;
  complain_of(request.where.partition,
              fmt::format("request {} of node {} has run again, but asks for its run in place",
                          request.id, raw(origin.node)));
}

// --- finality -----------------------------------------------------------------------------------

void ReplicationChecker::on_uncertain(const data::Coordinator& coordinator,
                                      const data::OpenRequest& write, uint64_t last_id) {
  if (listener_ != nullptr) listener_->on_uncertain(write, coordinator);
  if (Requests* const requests = requests_of(coordinator, write.command.partition)) {
    remember(requests->uncertain, write.id, {.epoch = write.epoch, .last_id = last_id});
  }
}

void ReplicationChecker::on_run(const data::Origin& origin, const data::Request& request,
                                uint64_t change) {
  Requests* const requests = requests_of(origin, request.where.partition);
  if (requests == nullptr) return;
  const Epoch epoch = request.where.epoch;
  const auto [newest_epoch, newest_id] = requests->newest;
  requests->newest = std::max(requests->newest, {epoch, request.id});
  if (change == 0) return;
  check_result(origin, request);
  remember(requests->changes, request.id, {.synced = epoch, .count = change});
  const auto failed = requests->uncertain.find(request.id);
  if (failed == requests->uncertain.end()) return;
  if (newest_epoch != epoch || newest_id <= failed->second.last_id) return;
  complain_of(request.where.partition,
              fmt::format("request {} of node {} runs behind request {}, which followed its error",
                          request.id, raw(origin.node), newest_id));
}

void ReplicationChecker::check_finality(const Requests& requests, PartitionIndex index,
                                        uint64_t read_id, const topology::Partition& entry) {
  for (const auto& [id, failure] : requests.uncertain) {
    if (read_id <= failure.last_id || failure.epoch != entry.epoch) continue;
    // Until the primary has got past it, the write may be on its way or waiting.
    const bool may_still_run = requests.last_handled <= failure.last_id;
    const auto change = requests.changes.find(id);
    const bool may_be_lost = change != requests.changes.end() &&
                             change->second.synced == entry.epoch &&
                             !is_on_majority(index, entry.replicas, change->second);
    if (!may_still_run && !may_be_lost) continue;
    complain_of(
        index,
        fmt::format("a read without the primary follows the uncertain request {}, which may {}", id,
                    may_be_lost ? "survive or not" : "still run"));
  }
}

// --- absent keys --------------------------------------------------------------------------------

// The machine sees a batch before its replicator has numbered it.
void ReplicationChecker::note_writes(Machine& machine, std::span<const store::Mutation> batch) {
  const store::PartitionLayout layout(PartitionCapacity{world().options().partitions});
  for (const store::Mutation& mutation : batch) {
    if (states_.empty() || !layout.is_replicated(mutation.db)) continue;
    const PartitionIndex index = layout.partition_of(mutation.db);
    const data::Partition& partition = partition_on(machine, index);
    if (!partition.is_led_here()) continue;
    data::Position position = partition.replica().state().position;
    ++position.count;
    if (!layout.is_records(mutation.db) || !data::is_journal_record(mutation.key)) {
      data::Position& last = states_[raw(index)].last_data_write;
      last = std::max(last, position);
    }
    std::deque<KeyWrite>& writes = states_[raw(index)].recent_writes;
    writes.push_back({.position = position,
                      .key_hash = hash_of_key(layout.number_of(mutation.db), mutation.key)});
    if (writes.size() > kRememberedMax) writes.pop_front();
  }
}

// Replicas that have the key can agree only on its last write, whose version they both have.
void ReplicationChecker::check_absence(const data::OpenRequest& read, const data::Position& low,
                                       const data::Position& high) {
  const PartitionIndex index = read.command.partition;
  if (low == high || read.command.key.empty()) return;
  const DbIndex database = server::RemoteRequestReader(read.command.content).database();
  const uint64_t key_hash = hash_of_key(database, read.command.key);
  const auto is_between = [&](const KeyWrite& write) {
    return write.key_hash == key_hash && write.position > low && write.position <= high;
  };
  if (std::ranges::none_of(states_[raw(index)].recent_writes, is_between)) return;
  complain_of(index, fmt::format("replicas at {} and {} agree on {}, which was written in between",
                                 position_text(low), position_text(high), read.command.key));
}

}  // namespace quoris::sim
