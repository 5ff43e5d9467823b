// PeerHealth: the one table of this node's verdicts on the members. Detectors write to it, and all
// code that chooses a route or a node reads it. README.md defines each state.
//
// Liveness and degradation are replicated state, so the table reads them from gossip and the map
// and keeps no copy. Any verdict may be wrong: safety depends on leases, never on this table.
#pragma once

#include <map>
#include <set>

#include "cluster/member/contract/busy.h"
#include "cluster/membership/gossip.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/index_state.h"

namespace quoris::control {

enum class Liveness : uint8_t { unknown, alive, suspect, down };

// The state of the direct data link to a member. Each probe round may find any of them.
enum class LinkState : uint8_t { responsive, unresponsive, stuck };

// The traffic to a member that goes through a third node.
enum class Relaying : uint8_t { none, control, data, all };

[[nodiscard]] inline topology::IndexState index_state_in(uint32_t flags) {
  using membership::Notes;
  return static_cast<topology::IndexState>((flags & Notes::kIndexState) >> Notes::kIndexStateShift);
}

class PeerHealth {
 public:
  struct Relay {
    NodeNumber via{0};
    BootNumber boot{0};  // of the receiver
  };

  struct Row {
    LinkState link = LinkState::responsive;
    Relaying relaying = Relaying::none;
    Relay relay;  // valid if relays_control()
    member::Activity activity = member::Activity::normal;

    [[nodiscard]] bool relays_control() const {
      return relaying == Relaying::control || relaying == Relaying::all;
    }
  };

  explicit PeerHealth(const topology::ClusterMap& map) : map_(map) {}

  // Returns a healthy row if no detector has reported on the node.
  [[nodiscard]] Row of(NodeNumber node) const;
  [[nodiscard]] Liveness liveness(NodeNumber node) const;
  // Returns true if the node is alive and announces nothing that would keep it from being primary.
  [[nodiscard]] bool is_well(NodeNumber node) const;
  [[nodiscard]] topology::IndexState index_state(NodeNumber node) const;

  [[nodiscard]] bool is_degraded(NodeNumber node) const {
    return topology::is_degraded(map_, node);
  }

  // Returns the members in Relaying::data or Relaying::all.
  [[nodiscard]] const std::set<NodeNumber>& bypassed() const { return bypassed_; }

  // --- for the detectors -------------------------------------------------------------------------
  // Every liveness is unknown until this call. `gossip` must outlive all queries.
  void attach(const membership::Gossip& gossip) { gossip_ = &gossip; }

  void set_activity(NodeNumber node, member::Activity activity) { rows_[node].activity = activity; }

  void set_link(NodeNumber node, LinkState link) { rows_[node].link = link; }

  // REQUIRES: README.md lists the transition.
  void set_relaying(NodeNumber node, Relaying next, Relay relay);
  // Returns `traffic` to the direct link. Any other traffic stays on its path.
  void stop_relaying(NodeNumber node, Relaying traffic);
  // Forgets the nodes that `map` lacks. Their activity lasts until it is set to normal.
  void keep_members(const topology::ClusterMap& map);

 private:
  const topology::ClusterMap& map_;
  const membership::Gossip* gossip_ = nullptr;
  std::map<NodeNumber, Row> rows_;
  std::set<NodeNumber> bypassed_;  // an index of rows_, which the data path reads in every turn
};

}  // namespace quoris::control
