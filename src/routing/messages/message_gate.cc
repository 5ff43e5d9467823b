#include "routing/messages/message_gate.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/unconfirmed_writes.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/link_marker_key.h"

namespace quoris::server {

namespace {

// The new primary is asked about this many groups of a partition at a time.
constexpr size_t kAskedGroupsMax = 256;

// A congested link gets this much more before the gate waits for it. The gate waits no sooner,
// because replies then overtake their messages.
constexpr size_t kGateBurstBytesMax = size_t{40} << 20;
// A message counts as at least this much, because a link also limits the number of messages.
constexpr size_t kGateBurstShareMin = 1024;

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
  if (is_stalled_) {
    pubsub_.note_lost(message.channel);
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
  // Only a full gate asks, because a client may still subscribe before the write commits.
  if (bytes_ >= bytes_max_ && !may_have_subscriber(message)) return true;
  bytes_ += gated_bytes(message);
  queue.back().messages.push_back(std::move(message));
  return true;
}

bool MessageGate::may_have_subscriber(const PubSub::Message& message) const {
  if (storage_.outbox().text() != nullptr && !PubSub::is_event_channel(message.channel))
    return true;  // at a follower
  const member::Member& cluster = *runtime_.cluster();
  const member::MessageAudience::Channel channel{
      .name = message.channel, .is_shard = message.kind == PubSub::Kind::shard_channel};
  const auto needs_message = [&, now = now_us()](const topology::Member& member) {
    return member.number != cluster.number() && !audience_.may_skip(member.number, channel, now);
  };
  return pubsub_.receivers(message.kind, message.channel) > 0 ||
         std::ranges::any_of(cluster.map().members, needs_message);
}

void MessageGate::end_request(DbIndex db, bool needs_change) {
  if (needs_change) write_empty_change(db);
  // The command is part of a bundle, whose change has no number yet.
  if (storage_.outbox().is_open() &&
      !QUORIS_PLANTED("bundles: an event leaves before its change")) {
    return;
  }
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
  if (store::link_markers_in(store.db(db)) > 0 ||
      !runtime_.gate().allows(GateAction::write_marker) ||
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
  check_stall();
}

void MessageGate::check_stall() {
  if (bytes_ < bytes_max_) {
    full_since_us_.reset();
    is_stalled_ = false;
    return;
  }
  if (!full_since_us_) full_since_us_ = now_us();
  if (is_stalled_ || now_us() < *full_since_us_ + kFullMaxUs) return;
  is_stalled_ = true;
  runtime_.log().write(LogLevel::warning,
                       "dropping messages and keyspace events: {} MiB of them have waited {} s for "
                       "their writes to commit. Check the replicas",
                       bytes_ >> 20, kFullMaxUs / kUsPerSecond);
}

bool MessageGate::empty_group(Group& group) {
  for (; group.released < group.messages.size(); ++group.released) {
    if (group.state == State::committed) {
      if (!runtime_.replication()->has_congested_link()) burst_bytes_ = 0;
      if (burst_bytes_ >= kGateBurstBytesMax) return false;
      burst_bytes_ += std::max(gated_bytes(group.messages[group.released]), kGateBurstShareMin);
    }
    const PubSub::Message message = std::move(group.messages[group.released]);
    bytes_ -= gated_bytes(message);
    if (group.state == State::committed) {
      pubsub_.publish(message);
    } else if (group.state != State::lost) {
      runtime_.replication()->note_abandoned_messages();
    }
  }
  return true;
}

void MessageGate::release(PartitionIndex partition, Queue& queue) {
  close(partition, queue.back());
  for (; !queue.empty(); queue.pop_front()) {
    Group& group = queue.front();
    if (runtime_.replication()->is_committed(partition, group.position)) {
      group.state = State::committed;
    }
    const bool is_decided = group.state == State::committed || group.state == State::lost;
    if ((!is_decided && now_us() < group.since_us + kWaitMaxUs) || !empty_group(group)) break;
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
