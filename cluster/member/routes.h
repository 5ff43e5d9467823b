// Routes: reaches members without a direct link through a third node, the *relay*.
//
// Without routes, one broken link would make all keys whose primary is at its other end
// unreachable. While a link is down, data frames go to a relay, which forwards them over its own
// link. There is never a second relay. The relay carries the frames of the ordered stream between
// the two processes (data/pipe.h), not single requests. So each request runs once and in order on
// any path, and a request that has timed out is not sent.
//
// A route counts as a link while its probes are answered. Frames are numbered: a probe says how
// many were sent, and its echo how many arrived. If one was lost, a new *generation* begins, and
// the pipe resends all unacknowledged frames, as after a reconnect.
//
// Limits: about kWindowBytes are in flight per member. A relay buffers nothing: it drops what its
// link has no room for. Input from peers is validated, never asserted.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "cluster/data/transport/messages.h"
#include "cluster/member/notification.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {

class Routes {
 public:
  // The most bytes in flight on one route. A larger window transfers large values faster, but
  // occupies the relay's link for longer at a time.
  static constexpr size_t kWindowBytes = size_t{1} << 20;

  struct Self {
    NodeNumber number{0};
    BootNumber boot{0};
  };

  // Sends over a direct link. Returns false if the link does not accept the message.
  using Send = std::function<bool(NodeNumber to, const Notification& notification)>;

  // `map` must outlive this object.
  Routes(const Self& self, const topology::ClusterMap& map, Send send)
      : self_(self), map_(map), send_(std::move(send)) {}

  // Called when this node's direct link to a member goes up or down.
  void on_link(NodeNumber member, bool is_up);
  void tick(uint64_t now_us);

  // Handles a received notification. Returns false if it is not a routing message.
  [[nodiscard]] bool take(NodeNumber from, const Notification& notification);

  // Returns true if the member is reached through a relay.
  [[nodiscard]] bool has(NodeNumber to) const;
  // Returns each member that is reached through a relay, paired with that relay.
  [[nodiscard]] std::vector<std::pair<NodeNumber, NodeNumber>> all() const;
  // Returns false if the frame was not sent. REQUIRES: has(to).
  [[nodiscard]] bool send(NodeNumber to, const data::Frame& frame);
  void notify(NodeNumber to, const Notification& notification);

  // --- events since the last call ----------------------------------------------------------------
  // Returns the route changes: (member, true) if the route to a member is new or was reset, and
  // (member, false) if the route was lost.
  [[nodiscard]] std::vector<std::pair<NodeNumber, bool>> take_route_changes() {
    return std::exchange(route_changes_, {});
  }

  struct Arrived {
    NodeNumber from{0};
    data::Frame frame;
  };

  [[nodiscard]] std::vector<Arrived> take_frames() { return std::exchange(arrived_, {}); }

  [[nodiscard]] std::vector<Notification> take_notifications() {
    return std::exchange(notifications_, {});
  }

  // Called for a malformed frame. Reports the sender's frames as lost, so that it resends them.
  void reject(NodeNumber from) { incoming_[from].received = 0; }

 private:
  // The original sender and the final receiver of a relayed message.
  struct Address {
    NodeNumber from{0};
    NodeNumber to{0};

    static constexpr FieldList<&Address::from, &Address::to> kFields{};
  };

  // A message that tests a relayed route. `sent` is the number of frames sent on the route so far.
  struct Probe {
    uint64_t generation = 0;
    uint64_t sent = 0;

    static constexpr FieldList<&Probe::generation, &Probe::sent> kFields{};
  };

  struct Echo {
    uint64_t generation = 0;
    uint64_t sent = 0;  // copied from the probe
    uint64_t received = 0;

    static constexpr FieldList<&Echo::generation, &Echo::sent, &Echo::received> kFields{};
  };

  struct RelayedFrame {
    uint64_t generation = 0;
    uint64_t number = 0;  // starts at 1
    uint16_t speaks = 0;
    data::Frame frame;

    static constexpr FieldList<&RelayedFrame::generation, &RelayedFrame::number,
                               &RelayedFrame::speaks, &RelayedFrame::frame>
        kFields{};
  };

  // A message sent through a relay. The variant's index is on the wire, so only append types.
  using Payload = std::variant<Probe, Echo, RelayedFrame, Notification>;

  struct Route {
    bool is_up = false;
    NodeNumber relay{0};
    NodeNumber asked{0};  // the last candidate probed in the search for a relay
    uint64_t generation = 0;
    uint64_t sent = 0;
    uint64_t arrived = 0;             // frames known to have arrived
    std::deque<size_t> bytes_on_way;  // size of each frame in flight
    size_t on_way = 0;                // total bytes in flight
    size_t probed_bytes = 0;          // bytes in flight that the last probe covers
    uint64_t probed_us = 0;
    uint64_t heard_us = 0;
  };

  struct Incoming {
    uint64_t generation = 0;
    uint64_t received = 0;
  };

  [[nodiscard]] bool post(NodeNumber by, NodeNumber to, const Payload& payload);
  void on_probe(NodeNumber from, const Probe& probe, NodeNumber by);
  void on_echo(NodeNumber from, const Echo& echo, NodeNumber by);
  void on_relayed_frame(NodeNumber from, RelayedFrame relayed);
  void begin_generation(NodeNumber to, Route& route);
  void close(NodeNumber to, Route& route);
  void search(NodeNumber to, Route& route);
  void probe(NodeNumber to, Route& route);

  Self self_;
  const topology::ClusterMap& map_;
  Send send_;
  uint64_t now_us_ = 0;
  uint64_t last_generation_ = 0;
  std::set<NodeNumber> linked_;
  std::map<NodeNumber, Route> routes_;  // routes to the members that have no direct link
  std::map<NodeNumber, Incoming> incoming_;
  std::vector<std::pair<NodeNumber, bool>> route_changes_;
  std::vector<Arrived> arrived_;
  std::vector<Notification> notifications_;
};

}  // namespace quoris::member
