// ConnectionOrder: keeps a connection's order between its transactions and its other requests.
//
// Requests to different partitions may overtake one another, but a transaction is a barrier. It is
// submitted when the connection's earlier requests have ended, and later ones wait for it.
// Transactions follow each other without waiting.
//
// A write that ended as uncertain, or was stored as a hint, may still be on its way. Its partition
// is *unsettled* for that connection, and must answer a probe before the next barrier is crossed.
//
// A script that needs another partition is redirected by its primary. It stays parked in its lane
// while a copy runs at the sequencer. This node then sends that script to the sequencer at once.
// docs/protocol.md, "Transactions".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/coordinator/coordinator.h"

namespace quoris::data {

class ConnectionOrder {
 public:
  // The constructor only stores `coordinator`, so it may be built later.
  ConnectionOrder(Context& context, Coordinator* coordinator)
      : context_(context), coordinator_(coordinator) {}

  void submit(Command&& command, Ended&& ended);

  // Returns true if the connection has a transaction that has not ended.
  [[nodiscard]] bool has_transaction(uint64_t connection) const;
  // Returns true if a request for a partition would have to wait.
  [[nodiscard]] bool delays(uint64_t connection) const;

  void note_unsettled(PartitionIndex partition, uint64_t connection);
  // Called when the coordinator has parked a request.
  void on_parked(const OpenRequest& request);

  [[nodiscard]] bool is_redirected(uint64_t script) const { return scripts_.contains(script); }

  void note_redirected(uint64_t script);

  [[nodiscard]] bool is_for_sequencer(const Command& command) const {
    return command.partition == sequencer() ||
           (command.script != 0 && is_redirected(command.script));
  }

  // Submits the requests that need not wait any longer. Call it after requests have ended.
  void advance();
  // Forgets the partitions that have settled without a probe.
  void prune();

 private:
  struct Held {
    Command command;
    Ended ended;
  };

  // A connection with requests that wait here or are parked.
  struct Connection {
    std::deque<Held> held;
    std::set<uint64_t> parked;
    std::vector<uint64_t> awaited;  // requests that must end before anything else happens
    bool has_probe_failed = false;
  };

  struct Unsettled {
    std::set<PartitionIndex> partitions;
    uint64_t noted_us = 0;
  };

  [[nodiscard]] PartitionIndex sequencer() const {
    return member::sequencer_of(context_.partitions());
  }

  // Addresses the command to the sequencer if its script has been redirected before.
  void choose_route(Command& command) const;
  // Returns the open requests, with ids below `before`, that a request of this kind must follow.
  [[nodiscard]] std::vector<uint64_t> predecessors(uint64_t connection, bool is_transaction,
                                                   uint64_t before) const;
  [[nodiscard]] bool is_unsettled(PartitionIndex partition) const;
  // Probes the unsettled partitions that a request of this kind must follow. Returns false if none.
  bool send_probes(uint64_t connection, bool is_transaction);
  void forget_parked_partitions(uint64_t id, const Connection& connection);
  // Takes one step for a connection. Returns false if it has to wait.
  bool step(uint64_t id, Connection& connection);

  Context& context_;
  Coordinator* coordinator_;
  std::map<uint64_t, Connection> connections_;
  std::unordered_map<uint64_t, Unsettled> unsettled_;
  std::unordered_set<uint64_t> scripts_;
};

}  // namespace quoris::data
