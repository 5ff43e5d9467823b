#include "cluster/data/coordinator/lanes.h"

#include <utility>

#include "base/assert.h"
#include "base/free_list.h"

namespace quoris::data {

namespace {

// The most request and lane objects that are kept for reuse. Together they take under 1 MiB.
constexpr size_t kSpareRequests = 1024;

template <class Node>
Node& allocate_node() {
  Node* const spare = FreeList<Node, kSpareRequests>::take();
  if (spare == nullptr) return *std::make_unique<Node>().release();
  if (spare->next_free != nullptr) store::prefetch_range(spare->next_free);
  std::destroy_at(spare);
  return *std::construct_at(spare);
}

bool is_legal(Attempt from, Attempt to) {
  switch (to) {
    case Attempt::queued:
    case Attempt::lost:
      return from >= Attempt::sent;
    case Attempt::parked:
      return from == Attempt::queued || from == Attempt::sent || from == Attempt::reconnecting;
    case Attempt::sent:
      return from == Attempt::queued || from == Attempt::lost;
    case Attempt::reconnecting:
      return from == Attempt::sent || from == Attempt::reconnecting;
    case Attempt::in_place:
      return from == Attempt::queued;
  }
  return false;
}

}  // namespace

void OpenRequest::set_state(Attempt state) {
  QUORIS_ASSERT(is_legal(state_, state));
  if (!is_sent()) --lane->unsent;
  state_ = state;
  if (!is_sent()) ++lane->unsent;
}

void OpenRequest::set_effect(Effect effect) {
  // Only a primary's lookup removes doubt, and one step at a time.
  QUORIS_ASSERT(effect >= effect_ || (is_in_doubt() && raw(effect) + 1 == raw(effect_)));
  if (effect == Effect::seen) QUORIS_ASSERT(is_in_doubt());
  effect_ = effect;
}

Lanes::~Lanes() {
  for (const OpenRequests& requests : by_partition_) {
    while (requests.oldest != nullptr) remove(*requests.oldest);
  }
}

OpenRequest& Lanes::add(member::Command&& command, member::Ended&& ended) {
  if (raw(command.partition) >= by_partition_.size())
    by_partition_.resize(raw(command.partition) + 1U);
  Lane* lane = find(command.partition, command.connection);
  if (lane == nullptr) {
    lane = &allocate_node<Lane>();
    lane->partition = command.partition;
    lane->connection = command.connection;
    lanes_.insert(*lane);
  }
  OpenRequests& requests = by_partition_[raw(command.partition)];
  OpenRequest& request = allocate_node<OpenRequest>();
  request.id = ++last_id_;
  request.command = std::move(command);
  request.ended = std::move(ended);
  request.lane = lane;
  request.previous = std::exchange(lane->last, &request);
  (request.previous != nullptr ? request.previous->next : lane->first) = &request;
  request.older = std::exchange(requests.newest, &request);
  (request.older != nullptr ? request.older->newer : requests.oldest) = &request;
  ++lane->unsent;
  by_id_.insert(request);
  return request;
}

Lane* Lanes::remove(OpenRequest& request) {
  Lane* const lane = request.lane;
  OpenRequests& requests = by_partition_[raw(lane->partition)];
  (request.previous != nullptr ? request.previous->next : lane->first) = request.next;
  (request.next != nullptr ? request.next->previous : lane->last) = request.previous;
  (request.older != nullptr ? request.older->newer : requests.oldest) = request.newer;
  (request.newer != nullptr ? request.newer->older : requests.newest) = request.older;
  if (!request.is_sent()) --lane->unsent;
  by_id_.erase(request);
  // Free the command's memory, because the request object is kept for reuse.
  [[maybe_unused]] const member::Command command = std::move(request.command);
  request.ended = nullptr;
  request.agreement.reset();
  FreeList<OpenRequest, kSpareRequests>::put(&request);
  if (lane->first != nullptr) return lane;
  lanes_.erase(*lane);
  FreeList<Lane, kSpareRequests>::put(lane);
  return nullptr;
}

}  // namespace quoris::data
