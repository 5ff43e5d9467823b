#include "server/routing/message_gate.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/routing/unconfirmed_writes.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/link_marker_key.h"

namespace quoris::server {

namespace {

// The new primary is asked about this many groups of a partition at a time.
constexpr size_t kAskedGroupsMax = 256;

size_t gated_bytes(const PubSub::Message& message) {
  return sizeof(message) + message.channel.size() + message.text.size();
}

}  // namespace

uint64_t MessageGate::now_us() const { return runtime_.env().clock.monotonic_ns() / kNsPerUs; }

bool MessageGate::hold(DbIndex db, const Caller* caller, PubSub::Message& message) {
  const member::Replication& replication = *runtime_.replication();
  const PartitionIndex partition = replication.partition_of(db);
  if (!replication.is_led_here(partition) ||
      QUORIS_PLANTED("server: a message does not wait for its write")) {
    return false;
  }
  if (bytes_ >= kBytesMax) {
    if (now_us() < next_warning_us_) return true;
    next_warning_us_ = now_us() + kWaitMaxUs;
    runtime_.log().write(LogLevel::warning,
                         "dropping messages and keyspace events: {} MiB of them wait for their "
                         "writes to commit. Check the replicas, or publish less in one command",
                         kBytesMax >> 20);
    return true;
  }
  // A write at ONE is answered without a quorum, and its message must not fall behind the reply.
  const bool needs_quorum = caller == nullptr || caller->consistency.write != Level::one;
  const State state = needs_quorum ? State::waiting : State::committed;
  const member::Position position = replication.position(partition);
  Queue& queue = queues_[partition];
  if (queue.empty() || !queue.back().is_open || queue.back().state != state ||
      queue.back().position != position) {
    if (!queue.empty()) close(partition, queue.back());
    queue.push_back({.position = position, .since_us = now_us(), .state = state});
  }
  bytes_ += gated_bytes(message);
  queue.back().messages.push_back(std::move(message));
  return true;
}

void MessageGate::end_request(DbIndex db, bool needs_change) {
  if (needs_change) write_empty_change(db);
  const auto queue = queues_.find(runtime_.replication()->partition_of(db));
  if (queue != queues_.end()) close(queue->first, queue->second.back());
}

// The group's change, if it has one, is the first after the group began.
void MessageGate::close(PartitionIndex partition, Group& group) {
  if (!std::exchange(group.is_open, false)) return;
  if (runtime_.replication()->position(partition) != group.position) ++group.position.count;
}

// Only a change keeps a retry from running. This one deletes a reserved key that is absent.
void MessageGate::write_empty_change(DbIndex db) {
  store::Store& store = storage_.store();
  if (store::link_markers_in(store.db(db)) > 0 || storage_.durability().refuses() ||
      QUORIS_PLANTED("server: a script that only publishes leaves no change")) {
    return;
  }
  store::Outbox& outbox = storage_.outbox();
  outbox.begin();
  outbox.emit({.kind = store::MutationKind::remove,
               .db = db,
               .version = store.versions().next(runtime_.data_time_ms()),
               .key = store::kLinkMarkerKey,
               .value = {}});
  outbox.end();
}

void MessageGate::release() {
  for (auto next = queues_.begin(); next != queues_.end();) {
    release(next->first, next->second);
    next = next->second.empty() ? queues_.erase(next) : std::next(next);
  }
}

void MessageGate::release(PartitionIndex partition, Queue& queue) {
  close(partition, queue.back());
  for (; !queue.empty(); queue.pop_front()) {
    const Group& group = queue.front();
    const bool is_committed = group.state == State::committed ||
                              runtime_.replication()->is_committed(partition, group.position);
    if (!is_committed && group.state != State::lost && now_us() < group.since_us + kWaitMaxUs)
      break;
    for (const PubSub::Message& message : group.messages) {
      bytes_ -= gated_bytes(message);
      if (is_committed) pubsub_.publish(message);
    }
  }
  const Epoch epoch = runtime_.cluster()->map().partitions[raw(partition)].epoch;
  for (size_t i = 0; i < std::min(queue.size(), kAskedGroupsMax); ++i) {
    if (queue[i].position.synced == epoch) break;
    if (queue[i].state == State::waiting) ask_new_primary(partition, queue[i]);
  }
}

void MessageGate::ask_new_primary(PartitionIndex partition, Group& group) {
  group.state = State::asked;
  Request probe = probe_position(ForwardedCaller("", ""), partition, group.position);
  probe.command.connection = UINT64_MAX;  // no session has this id
  const auto ended = [this, partition, position = group.position](member::Outcome outcome,
                                                                  std::string&& reply) {
    const auto queue = queues_.find(partition);
    if (queue == queues_.end()) return;
    const bool is_lost =
        reply.empty() && !QUORIS_PLANTED("server: the message of a lost write is published");
    const State verdict = is_lost ? State::lost : State::committed;
    for (Group& one : queue->second) {
      if (one.position > position) break;
      if (one.position != position || one.state != State::asked) continue;
      one.state = outcome == member::Outcome::done ? verdict : State::waiting;
    }
    if (outcome == member::Outcome::done) release();
  };
  runtime_.replication()->requests().submit(std::move(probe.command), ended);
}

}  // namespace quoris::server
