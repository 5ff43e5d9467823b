// Replicator: sends requests to primaries, takes them back, and waits for nodes that are busy.
// docs/protocol.md, "Order, and once" and "Busy nodes".
#include <algorithm>
#include <memory>
#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/replicator.h"

namespace quoris::data {

using member::Activity;

uint64_t Replicator::send(NodeNumber to, Request request) {
  // No request overtakes a hint.
  QUORIS_PEER_INVARIANT(offers_.owed().are_offered(request.where.partition, request.where.epoch));
  tell(LogTopic::replication, "partition {}: request {} goes to node {}, epoch {}",
       raw(request.where.partition), request.id, raw(to), raw(request.where.epoch));
  if (to == parts_.self) {
    const uint64_t id = request.id;
    requests_.emplace_back(std::move(request));
    return id;
  }
  kept_values_.tell(to);
  Pipe& pipe = peer_of(to).pipe;
  pipe.add(std::make_shared<const std::string>(encode_fields(Item(std::move(request)))));
  return pipe.last_added();
}

bool Replicator::take_back(PartitionIndex partition, const topology::Primary& executor,
                           uint64_t position) {
  if (executor.node != parts_.self) {
    const auto peer = peers_.find(executor.node);
    // The pipe to a removed member is gone, and with it what the positions meant.
    if (peer == peers_.end() || map_.find(executor.node) == nullptr) return false;
    Pipe& pipe = peer->second.pipe;
    return executor.boot == peer->second.boot ? pipe.withdraw(position)
                                              : position > pipe.last_sent_before_restart();
  }
  const auto is_it = [position](const auto& own) {
    const Request* request = std::get_if<Request>(&own);
    return request != nullptr && request->id == position;
  };
  const auto is_deferred = [&](NodeNumber from, const Request& request) {
    return from == parts_.self && request.id == position;
  };
  return std::erase_if(requests_, is_it) > 0 || !deferred_.take_if(is_deferred).empty() ||
         at(partition).withdraw_own(position);
}

// --- busy nodes ---------------------------------------------------------------------------------

bool Replicator::has_busy_peer() const {
  return parts_.busy != nullptr && parts_.busy->is_any_busy() &&
         !QUORIS_PLANTED("data: a busy primary is taken for lost");
}

uint64_t Replicator::working_us() const {
  return parts_.busy == nullptr ? parts_.now_us() : parts_.busy->working_us();
}

bool Replicator::is_in_service(NodeNumber node) const {
  const topology::Member* member = map_.find(node);
  return member != nullptr && member->state != topology::MemberState::down &&
         member->state != topology::MemberState::stale;
}

bool Replicator::is_busy(NodeNumber node) const {
  return has_busy_peer() && parts_.busy->activity_of(node) != Activity::normal &&
         is_in_service(node);
}

uint64_t Replicator::paused_us(PartitionIndex partition) const {
  const topology::Partition* known = has_busy_peer() ? entry(partition) : nullptr;
  if (known == nullptr) return 0;
  if (is_busy(known->primary.node)) return tick_us_;
  const auto is_awaited = [this](NodeNumber node) { return is_busy(node); };
  const bool awaits_replica = std::ranges::any_of(known->replicas, is_awaited) ||
                              std::ranges::any_of(known->future, is_awaited);
  return awaits_replica && is_current(known->primary) ? tick_us_ : 0;
}

bool Replicator::is_blocked(PartitionIndex partition, Level level) const {
  const topology::Partition* known = has_busy_peer() ? entry(partition) : nullptr;
  if (known == nullptr) return false;
  const auto is_held = [this](NodeNumber node) {
    return parts_.busy->activity_of(node) == Activity::blocked;
  };
  if (is_held(known->primary.node)) return true;
  if (level < Level::quorum || std::ranges::none_of(known->replicas, is_held)) return false;
  const auto able = std::ranges::count_if(known->replicas, [&](NodeNumber node) {
    return !is_held(node) && (node == parts_.self || is_linked(node));
  });
  return level == Level::all || static_cast<size_t>(able) <= known->replicas.size() / 2;
}

void Replicator::follow_busy_peers() {
  const uint64_t now_us = working_us();
  tick_us_ = now_us - std::exchange(ticked_us_, now_us);
  if (!has_busy_peer()) return;
  for (const auto& [node, peer] : peers_) {
    if (parts_.busy->activity_of(node) != Activity::blocked) continue;
    parts_.busy->withdraw(
        node, {.coordinator = parts_.boot, .primary = peer.boot, .last = peer.pipe.last_added()});
  }
}

std::optional<Withdrawal> Replicator::grant_withdrawal(NodeNumber from, Withdrawal withdrawal) {
  const auto peer = peers_.find(from);
  if (peer == peers_.end() || peer->second.boot != withdrawal.coordinator) return std::nullopt;
  if (withdrawal.primary != parts_.boot) return std::nullopt;
  withdrawal.after = peer->second.pipe.refuse_until(withdrawal.last);
  return withdrawal;
}

void Replicator::on_withdrawn(NodeNumber from, const Withdrawal& withdrawal) {
  if (withdrawal.coordinator != parts_.boot) return;
  coordinator_.on_withdrawn({.node = from, .boot = withdrawal.primary}, withdrawal);
}

bool Replicator::refuse_if_withdrawn(NodeNumber from, const Request& request) {
  if (!peer_of(from).pipe.is_refusing() || QUORIS_PLANTED("data: a withdrawn request runs")) {
    return false;
  }
  QUORIS_REACHED("data: a withdrawn request is refused");
  answer(from,
         {.id = request.id, .attempt = request.attempt, .outcome = Outcome::refused, .reply = {}});
  return true;
}

}  // namespace quoris::data
