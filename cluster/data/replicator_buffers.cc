// The part of Replicator that measures and bounds what waits for other nodes.
// docs/protocol.md, "Memory".
#include <algorithm>
#include <set>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/replicator.h"

namespace quoris::data {

// --- figures ------------------------------------------------------------------------------------

size_t Replicator::held() const {
  size_t held = 0;
  for (const auto& [node, peer] : peers_) held += peer.held.size();
  return held;
}

size_t Replicator::memory() const {
  size_t bytes = recent_bytes_ + awaiting_ + offers_.removals().memory() + *unanswered_bytes() +
                 deferred_.memory();
  for (const auto& [node, peer] : peers_) {
    bytes += peer.pipe.memory();
    for (const Turn& turn : peer.held) bytes += sizeof(Turn) + turn.parts.size();
  }
  return bytes;
}

size_t Replicator::buffered_bytes() const {
  size_t fullest = 0;
  for (const auto& [node, peer] : peers_) fullest = std::max(fullest, peer.pipe.waiting_bytes());
  return *unanswered_bytes() + fullest;
}

// --- the backlog --------------------------------------------------------------------------------

void Replicator::note_recent(PartitionIndex partition, size_t bytes) {
  recent_order_.emplace_back(partition, bytes);
  recent_bytes_ += bytes;
  forget_recent();
}

void Replicator::set_recent_max(size_t bytes) {
  parts_.recent_bytes_max = bytes;
  forget_recent();
}

void Replicator::forget_recent() {
  while (recent_bytes_ > parts_.recent_bytes_max && !recent_order_.empty()) {
    const auto [oldest, size] = recent_order_.front();
    recent_order_.pop_front();
    recent_bytes_ -= size;
    at(oldest).copy().giver().forget_oldest();
  }
}

// --- requests that wait for room ----------------------------------------------------------------

void Replicator::set_buffer_limit(size_t bytes) {
  parts_.waiting_bytes_max = bytes;
  for (auto& [node, peer] : peers_) peer.pipe.set_waiting_max(bytes);
}

bool Replicator::is_for_this_primary(const Request& request) const {
  const Partition& partition = at(request.where.partition);
  return partition.is_led_here() && partition.entry().epoch == request.where.epoch;
}

bool Replicator::has_room_for(NodeNumber from, const Request& request) const {
  if (!is_for_this_primary(request)) return true;  // it is refused, or waits for the takeover
  if (QUORIS_PLANTED("data: replies to another node's clients have no limit")) return true;
  if (!has_room_for_replies(request.where.partition)) return false;
  if (QUORIS_FAULT_POINT("data: a request waits for room for its reply")) return false;
  // Changes don't count here: a slow replica must not stop the clients of its node.
  const auto peer = peers_.find(from);
  return peer == peers_.end() ||
         peer->second.pipe.waiting_bytes() - peer->second.pipe.change_bytes() <
             parts_.waiting_bytes_max / kPeerShare;
}

void Replicator::admit(NodeNumber from, Item&& item) {
  auto& request = std::get<Request>(item);
  const PartitionIndex partition = request.where.partition;
  access_sync_.note_used(partition);
  const bool is_outdated = at(partition).entry().epoch != request.where.epoch;
  if (is_outdated || (deferred_.empty() && has_room_for(from, request))) [[likely]] {
    at(partition).on_item(from, item);
    return touch(partition);
  }
  const std::string client(parts_.executor.client_of(request.content));
  Request head{.where = request.where, .id = request.id, .attempt = request.attempt, .content = {}};
  if (!deferred_.add(from, client, std::move(request), parts_.now_us())) {
    refuse({.from = from, .request = std::move(head)});
  }
}

void Replicator::refuse(const DeferredRequests::Deferred& deferred) {
  answer(deferred.from, {.id = deferred.request.id,
                         .attempt = deferred.request.attempt,
                         .outcome = Outcome::refused,
                         .reply = {}});
}

void Replicator::serve_deferred() {
  if (deferred_.empty()) return;
  const uint64_t now_us = parts_.now_us();
  deferred_.serve(
      [this](NodeNumber from, const Request& request) { return has_room_for(from, request); },
      [this](NodeNumber from, Request&& request) {
        const PartitionIndex partition = request.where.partition;
        const size_t before = *unanswered_bytes();
        at(partition).on_item(from, Item(std::move(request)));
        touch(partition);
        return *unanswered_bytes() - std::min(before, *unanswered_bytes());
      },
      now_us);
  for (const auto& stalled : deferred_.take_stalled(now_us)) {
    QUORIS_REACHED("data: a request has waited for room in vain");
    refuse(stalled);
  }
}

bool Replicator::can_serve_deferred() const {
  return !deferred_.empty() && deferred_.can_serve([this](NodeNumber from, const Request& request) {
    return has_room_for(from, request);
  });
}

// The coordinator sends them to the new primary only when it has an answer from this one.
void Replicator::refuse_outdated_deferred() {
  const auto is_outdated = [this](NodeNumber /*from*/, const Request& request) {
    return at(request.where.partition).entry().epoch != request.where.epoch;
  };
  for (const auto& outdated : deferred_.take_if(is_outdated)) refuse(outdated);
}

// The node's next process would take an answer for one to a request of its own.
void Replicator::drop_deferred_of(NodeNumber node) {
  deferred_.take_if([node](NodeNumber from, const Request& /*request*/) { return from == node; });
}

void Replicator::abandon_reads(uint64_t connection) {
  for (auto& [node, ids] : coordinator_.abandon_reads(connection, count())) {
    AbandonedReads reads{.ids = std::move(ids)};
    if (node == parts_.self) {
      drop_abandoned(node, reads);
    } else if (is_linked(node) && is_after_first_release(node)) {
      send(node, Item(std::move(reads)));
      has_work_ = true;
    }
  }
}

void Replicator::drop_abandoned(NodeNumber from, const AbandonedReads& reads) {
  if (deferred_.empty()) return;
  QUORIS_REACHED("data: reads are abandoned while requests wait for room");
  const std::set<uint64_t> ids(reads.ids.begin(), reads.ids.end());
  deferred_.take_if([&](NodeNumber node, const Request& request) {
    return node == from && request.is_read && ids.contains(request.id);
  });
}

}  // namespace quoris::data
