// PermitWindow: on a contended queue, permits as many pops at once as there are elements.
//
// Single permits cost a round trip each. With a window, a client may pop as soon as it leaves
// enough for all earlier ones. So the earliest clients still get the elements, but those of
// different nodes may get them in another order. Pure.
//
// Limit: about PermitReport::kWaitersMax clients per node. Nobody overtakes those behind them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "routing/blocking/protocol.h"

namespace quoris::server {

class PermitWindow {
 public:
  struct Client {
    NodeNumber node{0};
    ReportedWaiter waiter{};
  };

  // Counts a client's permit that has left elements while others wait.
  void note_contention(Arrival arrival);

  [[nodiscard]] bool is_open() const { return contended_permits_ >= kPermitsToOpen; }

  // Called once a second. Returns false if there was no contention since the last call.
  [[nodiscard]] bool age();

  // `is_alone`: the node has no other client in the queue.
  void join(const Client& client, uint64_t ticket, bool is_alone);
  void note_served(NodeNumber node, Arrival arrival);
  // Returns the node's first client. The node's own report may name one whose reply is on its way.
  [[nodiscard]] Arrival update(const PermitReport& report);

  // In these, `heads` has the first client of each node that counts.
  // Returns how many elements the key needs for this pop to run now, if any number is enough.
  [[nodiscard]] std::optional<uint64_t> elements_needed(std::span<const Client> heads,
                                                        const Client& client) const;
  // Returns the clients that have a permit, by arrival.
  [[nodiscard]] std::vector<Client> granted(
      std::span<const Client> heads, const std::function<bool(uint64_t)>& has_elements) const;

 private:
  // A shorter burst gets its elements in exactly the order of a single node.
  static constexpr uint64_t kPermitsToOpen = 16;

  struct Listed : ReportedWaiter {
    uint64_t joined_ticket = 0;  // set until a report covers it
  };

  struct NodeWaiters {
    std::vector<Listed> waiting;
    std::vector<Arrival> served;  // the latest ones
  };

  [[nodiscard]] std::vector<Client> clients_of(std::span<const Client> heads) const;

  std::map<NodeNumber, NodeWaiters> nodes_;
  uint64_t contended_permits_ = 0;
  Arrival counted_ = kNoArrival;  // outdated reports can end a permit several times
  bool is_contended_ = false;
};

}  // namespace quoris::server
