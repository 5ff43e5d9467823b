// DeferredRequests: requests that wait at their primary until there is room for their replies.
//
// The size of a reply is unknown until its request has run, so only the primary can bound the
// memory that a pipeline of large reads takes. Each client has a queue, and the queues take turns,
// so one client's large replies delay another client by one turn, not by its whole pipeline.
//
// Invariant: the requests of one client leave in the order in which they were added.
// Pure. docs/internals/load.md, "Memory".
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/data/transport/messages.h"

namespace quoris::data {

class DeferredRequests {
 public:
  // A client may produce this many bytes of replies and changes before the next client is served.
  static constexpr size_t kBytesOfTurn = size_t{256} << 10;

  // The size limit of one client's queue. The coordinator stops reading from the client much
  // earlier (server/connection/reply_queue.h), so it is reached only if requests keep timing out.
  static constexpr size_t kQueueBytesMax = size_t{32} << 20;

  struct Deferred {
    NodeNumber from{0};
    Request request;
  };

  using Predicate = std::function<bool(NodeNumber from, const Request& request)>;
  // Runs the request, and returns the bytes that it has added to the buffers.
  using Run = std::function<size_t(NodeNumber from, Request&& request)>;

  [[nodiscard]] bool empty() const { return queues_.empty(); }

  [[nodiscard]] size_t memory() const { return memory_; }

  // Queues a request of the connection `client`. Returns false if that connection's queue is full.
  [[nodiscard]] bool add(NodeNumber from, std::string_view client, Request&& request,
                         uint64_t now_us);

  // Returns true if serve() would run a request.
  [[nodiscard]] bool can_serve(const Predicate& has_room) const;

  // Runs queued requests as long as their replies have room. `run` must not call this object.
  void serve(const Predicate& has_room, const Run& run, uint64_t now_us);

  // Keeps the queues whose first request is excused from stalling. Once in each interval, it calls
  // `notify` for such a queue's last request in each partition.
  void excuse(const Predicate& is_excused,
              const std::function<void(NodeNumber, const Request&)>& notify, uint64_t now_us,
              uint64_t interval_us);

  // These remove and return the matching requests, or all requests of the queues that have stalled.
  std::vector<Deferred> take_if(const Predicate& matches);
  std::vector<Deferred> take_stalled(uint64_t now_us, uint64_t stall_us);

 private:
  using Client = std::pair<NodeNumber, std::string>;

  struct Queue {
    std::deque<Request> requests;  // the client's waiting requests; never empty
    size_t memory = 0;
    uint64_t moved_us = 0;
    uint64_t notified_us = 0;
  };

  [[nodiscard]] static size_t memory_of(const Request& request) {
    return sizeof(Request) + request.content.size();
  }

  [[nodiscard]] Request pop(Queue& queue);
  template <class Matches>
  std::vector<Deferred> take(const Matches& matches);

  std::map<Client, Queue> queues_;
  Client last_served_;
  size_t memory_ = 0;
};

}  // namespace quoris::data
