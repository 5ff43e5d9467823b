#include "cluster/data/coordinator/lanes.h"

#include <new>
#include <utility>

#include "base/assert.h"
#include "base/free_list.h"

namespace quoris::data {

namespace {

// The most request and lane objects that are kept for reuse. Together they take under 1 MiB.
constexpr size_t kSpareRequests = 1024;

// The memory of a destroyed Node.
template <class Node>
struct Spare {
  Spare* next_free = nullptr;

  static void destroy(Spare* spare) noexcept { ::operator delete(spare); }
};

template <class Node, class... Arguments>
Node& allocate_node(Arguments&&... arguments) {
  Spare<Node>* const spare = FreeList<Spare<Node>, kSpareRequests>::take();
  if (spare != nullptr && spare->next_free != nullptr) {
    const auto* const next = reinterpret_cast<const char*>(spare->next_free);
    store::prefetch_between(next, next + sizeof(Node));
  }
  void* const memory = spare != nullptr ? spare : ::operator new(sizeof(Node));
  return *new (memory) Node(std::forward<Arguments>(arguments)...);
}

template <class Node>
void free_node(Node& node) {
  std::destroy_at(&node);
  FreeList<Spare<Node>, kSpareRequests>::put(new (static_cast<void*>(&node)) Spare<Node>());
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
  OpenRequest& request =
      allocate_node<OpenRequest>(++last_id_, std::move(command), std::move(ended));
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
  free_node(request);
  if (lane->first != nullptr) return lane;
  lanes_.erase(*lane);
  free_node(*lane);
  return nullptr;
}

}  // namespace quoris::data
