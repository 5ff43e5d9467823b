#include "cluster/data/primary/deferred_requests.h"

#include <algorithm>
#include <set>

#include "base/assert.h"

namespace quoris::data {

bool DeferredRequests::add(NodeNumber from, std::string_view client, Request&& request,
                           uint64_t now_us) {
  Queue& queue = queues_[{from, std::string(client)}];
  if (queue.requests.empty()) queue.moved_us = queue.notified_us = now_us;
  if (queue.memory >= kQueueBytesMax) return false;
  queue.memory += memory_of(request);
  memory_ += memory_of(request);
  queue.requests.push_back(std::move(request));
  return true;
}

Request DeferredRequests::pop(Queue& queue) {
  Request request = std::move(queue.requests.front());
  queue.requests.pop_front();
  QUORIS_ASSERT(queue.memory >= memory_of(request));
  queue.memory -= memory_of(request);
  memory_ -= memory_of(request);
  return request;
}

bool DeferredRequests::can_serve(const Predicate& has_room) const {
  return std::ranges::any_of(queues_, [&](const auto& one) {
    return has_room(one.first.first, one.second.requests.front());
  });
}

void DeferredRequests::serve(const Predicate& has_room, const Run& run, uint64_t now_us) {
  auto next = queues_.upper_bound(last_served_);
  for (size_t blocked = 0; blocked < queues_.size();) {
    if (next == queues_.end()) next = queues_.begin();
    const NodeNumber from = next->first.first;
    Queue& queue = next->second;
    if (!has_room(from, queue.requests.front())) {
      ++blocked;
      ++next;
      continue;
    }
    size_t bytes = 0;
    do {
      bytes += run(from, pop(queue));
    } while (bytes < kBytesOfTurn && !queue.requests.empty() &&
             has_room(from, queue.requests.front()));
    blocked = 0;
    queue.moved_us = now_us;
    last_served_ = next->first;
    next = queue.requests.empty() ? queues_.erase(next) : std::next(next);
  }
}

void DeferredRequests::excuse(const Predicate& is_excused,
                              const std::function<void(NodeNumber, const Request&)>& notify,
                              uint64_t now_us, uint64_t interval_us) {
  for (auto& [client, queue] : queues_) {
    if (now_us < queue.notified_us + interval_us ||
        !is_excused(client.first, queue.requests.front()))
      continue;
    queue.moved_us = queue.notified_us = now_us;
    std::set<std::pair<PartitionIndex, uint64_t>> lanes;
    for (auto one = queue.requests.rbegin(); one != queue.requests.rend(); ++one) {
      if (lanes.emplace(one->where.partition, one->retry ? one->retry->connection : 0).second)
        notify(client.first, *one);
    }
  }
}

template <class Matches>
std::vector<DeferredRequests::Deferred> DeferredRequests::take(const Matches& matches) {
  std::vector<Deferred> taken;
  for (auto& [client, queue] : queues_) {
    if (std::ranges::none_of(queue.requests,
                             [&, from = client.first, moved_us = queue.moved_us](
                                 const Request& one) { return matches(from, one, moved_us); })) {
      continue;
    }
    for (Request& request : std::exchange(queue.requests, {})) {
      if (matches(client.first, request, queue.moved_us)) {
        queue.memory -= memory_of(request);
        memory_ -= memory_of(request);
        taken.push_back({.from = client.first, .request = std::move(request)});
      } else {
        queue.requests.push_back(std::move(request));
      }
    }
  }
  std::erase_if(queues_, [](const auto& one) { return one.second.requests.empty(); });
  return taken;
}

std::vector<DeferredRequests::Deferred> DeferredRequests::take_if(const Predicate& matches) {
  return take([&](NodeNumber from, const Request& request, uint64_t /*moved_us*/) {
    return matches(from, request);
  });
}

std::vector<DeferredRequests::Deferred> DeferredRequests::take_stalled(uint64_t now_us,
                                                                       uint64_t stall_us) {
  const auto is_stalled = [&](uint64_t moved_us) { return now_us > moved_us + stall_us; };
  // This runs in every event loop turn, so check the queues first and skip the scan of requests.
  if (std::ranges::none_of(queues_, is_stalled, [](auto& one) { return one.second.moved_us; })) {
    return {};
  }
  return take([&](NodeNumber /*from*/, const Request& /*request*/, uint64_t moved_us) {
    return is_stalled(moved_us);
  });
}

}  // namespace quoris::data
