// RequestQueue: decides whether a request runs at its primary now, waits, or is refused.
//
// Requests wait during a takeover and before a handover. A write at ALL waits briefly for a replica
// that is missing, and so does everything that its node sends after it.
//
// Invariant: the requests of one node run in the order of their arrival; only a hint may overtake.
// docs/protocol.md, "Order".
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <span>

#include "cluster/data/request_runner.h"

namespace quoris::data {

class RequestQueue {
 public:
  RequestQueue(Context& context, const Progress& progress, const ReplyGate& gate,
               RequestRunner& runner)
      : context_(context), progress_(progress), gate_(gate), runner_(runner) {}

  // Requests may run; otherwise they wait. A new queue is closed.
  [[nodiscard]] bool is_open() const { return is_open_; }

  void set_open(bool is_open);

  // The queue would run a request now. `write`: its level, if it may change something.
  [[nodiscard]] bool can_run(Level write) const {
    return is_open_ && gate_.has_room() && (write != Level::all || progress_.can_write_all());
  }

  // Nothing waits, and nothing depends on the time.
  [[nodiscard]] bool is_idle() const { return waiting_.empty() && lacks_since_us_ == 0; }

  void admit(NodeNumber from, const Request& request, bool is_hint = false);
  void tick();
  // Serves the writes at ALL that wait, if their replicas are back or the wait is over.
  void serve_held_up();

  // Drops these requests if they wait here. Returns how many did. `ids` is ascending.
  size_t cancel(NodeNumber from, std::span<const uint64_t> ids);
  void drop_requests_of(NodeNumber node);
  void refuse_all();
  // Only for a planted bug.
  void inherit(RequestQueue& last);

 private:
  struct Waiting {
    NodeNumber from{0};
    Request request;
    bool is_hint = false;
  };

  void serve_waiting();
  [[nodiscard]] bool is_replica_given_up() const;
  template <class Predicate>
  size_t drop_if(const Predicate& matches);

  Context& context_;
  const Progress& progress_;
  const ReplyGate& gate_;
  RequestRunner& runner_;
  bool is_open_ = false;
  std::deque<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  std::set<NodeNumber> held_up_;  // nodes whose requests wait although the queue is open
  bool waits_for_room_ = false;   // one of them waits for room for its reply
  uint64_t lacks_since_us_ = 0;   // since when writes at ALL lack a replica; 0: they don't
};

}  // namespace quoris::data
