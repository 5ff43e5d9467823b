// PollQueue: the awaited keys that this node has to poll, and what it knows of its leases.
//
// Each primary has a queue and a window of its own, so that a silent one delays no other. Pure.
//
// Limit: each awaited key once per primary.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "routing/blocking/protocol.h"
#include "server/exec/wait_index.h"

namespace quoris::server {

class PollQueue {
 public:
  // The polls that are in flight to one primary, or begin in one turn. More would recover sooner
  // from a failover, but take more memory and delay other requests.
  static constexpr size_t kWindow = 256;

  void add(NodeNumber primary, WaitKeyView key);
  // Returns the next key whose primary has room.
  [[nodiscard]] std::optional<WaitKey> take();
  [[nodiscard]] bool has_work() const;

  // Returns true if a new poll may be sent without queueing.
  [[nodiscard]] bool has_room(NodeNumber primary) const;

  void begin_poll(NodeNumber primary) { ++primaries_[primary].in_flight; }

  void end_poll(NodeNumber primary) { --primaries_[primary].in_flight; }

  // --- leases
  void note_notice(const WaitStamp& stamp);
  // Takes a check's answer. Returns false if the primary's keys must be polled, because a notice
  // was lost or the lease has a new generation.
  [[nodiscard]] bool is_confirmed_by(const WaitStamp& stamp);

  [[nodiscard]] size_t size() const { return size_; }

 private:
  using Keys = std::set<WaitKey, WaitKeyOrder>;

  struct Primary {
    Keys keys;
    std::deque<Keys::iterator> order;
    size_t in_flight = 0;
    WaitStamp known;  // `notices` counts those that have arrived without a gap

    [[nodiscard]] bool is_ready() const { return !order.empty() && in_flight < kWindow; }
  };

  std::map<NodeNumber, Primary> primaries_;
  size_t size_ = 0;
};

}  // namespace quoris::server
