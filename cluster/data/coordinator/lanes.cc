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

void OpenRequest::wait_in_place(Epoch current) {
  attempt = 1;
  epoch = current;
  set_state(Attempt::in_place);
}

void OpenRequest::note_run(const InPlaceRun& run, bool has_changed) {
  in_place = run;
  if (has_changed && !command.is_read) effect_if_lost = Effect::in_doubt;
}

Lanes::~Lanes() {
  for (const OpenRequests& requests : by_partition_) {
    while (requests.oldest != nullptr) remove(*requests.oldest);
  }
}

OpenRequest& Lanes::add(member::Command&& command, member::Ended&& ended, uint32_t id_count) {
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
      allocate_node<OpenRequest>(last_id_ + 1, std::move(command), std::move(ended));
  last_id_ += id_count;
  request.id_count = id_count;
  request.lane = lane;
  request.previous = std::exchange(lane->last, &request);
  (request.previous != nullptr ? request.previous->next : lane->first) = &request;
  request.older = std::exchange(requests.newest, &request);
  (request.older != nullptr ? request.older->newer : requests.oldest) = &request;
  ++lane->unsent;
  by_id_.insert(request);
  return request;
}

OpenRequest& Lanes::split(OpenRequest& request) {
  QUORIS_ASSERT(request.id_count > 1);
  Lane& lane = *request.lane;
  OpenRequest& rest =
      allocate_node<OpenRequest>(request.id + 1, member::Command(), member::Ended());
  rest.id_count = std::exchange(request.id_count, 1) - 1;
  rest.lane = &lane;
  rest.previous = rest.older = &request;
  rest.next = std::exchange(request.next, &rest);
  (rest.next != nullptr ? rest.next->previous : lane.last) = &rest;
  rest.newer = std::exchange(request.newer, &rest);
  (rest.newer != nullptr ? rest.newer->older : by_partition_[raw(lane.partition)].newest) = &rest;
  ++lane.unsent;
  by_id_.insert(rest);
  return rest;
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
