// QueueLimit: the limit of a request queue at a primary or at the sequencer.
//
// A full queue refuses a request, and its coordinator sends it again. Two rules keep that from
// becoming an error. The connection's later requests are refused too, until the first one is back,
// because a request that has been overtaken must fail. And a connection's oldest open request may
// use a reserve, so that deep pipelines can't keep other connections out. Pure.
// docs/internals/load.md, "Overload".
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "cluster/data/transport/messages.h"

namespace quoris::data {

class QueueLimit {
 public:
  struct Size {
    size_t requests = 0;
    size_t bytes = 0;
  };

  // With its reserve, a queue holds this many times its limit.
  static constexpr size_t kReserveFactor = 4;

  explicit QueueLimit(Size limit) : limit_(limit) {}

  // Returns true if the queue holds less than `factor` times its limit.
  [[nodiscard]] bool is_below(Size queued, size_t factor) const {
    return queued.requests < factor * limit_.requests && queued.bytes < factor * limit_.bytes;
  }

  // Returns false if the request must be refused for lack of room, and records that refusal.
  [[nodiscard]] bool admit(NodeNumber from, const Request& request, Size queued);
  void note_refused(NodeNumber from, const Request& request);

  // Returns true if the request must be refused to keep its order. Call it for each arrival.
  [[nodiscard]] bool follows_refused(NodeNumber from, const Request& request) {
    return !refused_.empty() && check_order(from, request);
  }

  // Called when the node has restarted, because its request ids begin again.
  void forget(NodeNumber node);

  // Called once a second. Forgets all refusals after `idle_us` without one, because their requests
  // have ended by then, and their connections may never send another.
  void age(uint64_t idle_us);

  [[nodiscard]] size_t size() const { return refused_.size(); }

 private:
  [[nodiscard]] bool check_order(NodeNumber from, const Request& request);

  Size limit_;
  // The first refused request of each connection.
  std::map<std::pair<NodeNumber, uint64_t>, uint64_t> refused_;
  size_t pruned_size_ = 0;  // of `refused_`, after ended requests were last removed from it
  uint64_t idle_seconds_ = 0;
};

}  // namespace quoris::data
