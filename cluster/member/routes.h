// Routes: ways to members that this node has no link with, by way of a third one that reaches both.
//
// Else one broken link between two nodes would make each key unreachable whose primary is the other
// one. While it is away, frames of the data path go to a *relay*, which hands them on over its own
// link: one node more, and never two. Not the requests travel on their own, but the frames of the
// pipe between the two processes (data/pipe.h). So each request runs once and in order, whichever
// way it came, and one whose time is over doesn't leave.
//
// A route counts as a link while probes over it are answered. Frames on it are numbered; a probe
// says how many were sent, and its answer how many came. Where one was lost a new *passage* begins,
// and the pipe sends again what was not acknowledged, as behind a link that broke.
//
// Limits: kWindowBytes are on their way to a member. A relay keeps nothing: it drops what its link
// has no room for. Bytes from peers are checked, never asserted.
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

#include "cluster/data/messages.h"
#include "cluster/member/notification.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::member {

class Routes {
 public:
  // Between a probe and the next one. Shorter: a broken link costs clients less, and a dead member
  // a few more words.
  static constexpr uint64_t kProbeUs = 100'000;
  // Without an answer for so long there is no route any more. Shorter: requests wait sooner for
  // another one. Longer: a member may be busy.
  static constexpr uint64_t kSilentUs = 1'000'000;
  // Smaller: large values take longer. Larger: the relay's link is taken up for longer at a time.
  static constexpr size_t kWindowBytes = size_t{1} << 20;

  struct Self {
    NodeNumber number{0};
    BootNumber boot{0};
  };

  // Over this node's own link. False: it is not taken.
  using Send = std::function<bool(NodeNumber to, const Notification& notification)>;

  // `map` outlives this.
  Routes(const Self& self, const topology::ClusterMap& map, Send send)
      : self_(self), map_(map), send_(std::move(send)) {}

  // This node's own link to a member, over which it sends.
  void on_link(NodeNumber member, bool is_up);
  void tick(uint64_t now_us);

  // A word that has come over a link. False: it is none of these.
  [[nodiscard]] bool take(NodeNumber from, const Notification& notification);

  // The member is reached by way of another one.
  [[nodiscard]] bool has(NodeNumber to) const;
  // All members that are reached so, each with the one by way of which.
  [[nodiscard]] std::vector<std::pair<NodeNumber, NodeNumber>> all() const;
  // REQUIRES: has(to). False: it surely does not arrive.
  [[nodiscard]] bool send(NodeNumber to, const data::Frame& frame);
  void notify(NodeNumber to, const Notification& notification);

  // --- what has come of it since the last call --------------------------------------------------
  // A route is there, or begins anew: `second` is true; or it is gone.
  [[nodiscard]] std::vector<std::pair<NodeNumber, bool>> take_route_changes() {
    return std::exchange(route_changes_, {});
  }

  struct Arrived {
    NodeNumber from{0};
    uint16_t speaks = 0;  // the newest protocol version that the sender knows
    data::Frame frame;
  };

  [[nodiscard]] std::vector<Arrived> take_frames() { return std::exchange(arrived_, {}); }

  [[nodiscard]] std::vector<Notification> take_notifications() {
    return std::exchange(notifications_, {});
  }

  // The last turn of that member made no sense: it is to send again.
  void reject(NodeNumber from) { incoming_[from].received = 0; }

 private:
  // Sender and receiver of what others pass on.
  struct Address {
    NodeNumber from{0};
    NodeNumber to{0};

    static constexpr FieldList<&Address::from, &Address::to> kFields{};
  };

  // Does this way lead there? So many frames were sent on it before.
  struct Probe {
    uint64_t generation = 0;
    uint64_t sent = 0;

    static constexpr FieldList<&Probe::generation, &Probe::sent> kFields{};
  };

  struct Echo {
    uint64_t generation = 0;
    uint64_t sent = 0;  // as the probe said
    uint64_t received = 0;

    static constexpr FieldList<&Echo::generation, &Echo::sent, &Echo::received> kFields{};
  };

  struct RelayedFrame {
    uint64_t generation = 0;
    uint64_t number = 0;  // from 1 on
    uint16_t speaks = 0;
    data::Frame frame;

    static constexpr FieldList<&RelayedFrame::generation, &RelayedFrame::number,
                               &RelayedFrame::speaks, &RelayedFrame::frame>
        kFields{};
  };

  // Ordinals are on the wire: append only.
  using Payload = std::variant<Probe, Echo, RelayedFrame, Notification>;

  struct Route {
    bool is_up = false;
    NodeNumber relay{0};
    NodeNumber asked{0};  // the last one, while a relay is looked for
    uint64_t generation = 0;
    uint64_t sent = 0;
    uint64_t arrived = 0;             // of these, as far as is known
    std::deque<size_t> bytes_on_way;  // of each frame behind them
    size_t on_way = 0;                // all together
    size_t probed_bytes = 0;          // of them, at the last probe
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
  std::map<NodeNumber, Route> routes_;  // to members without a link
  std::map<NodeNumber, Incoming> incoming_;
  std::vector<std::pair<NodeNumber, bool>> route_changes_;
  std::vector<Arrived> arrived_;
  std::vector<Notification> notifications_;
};

}  // namespace quoris::member
