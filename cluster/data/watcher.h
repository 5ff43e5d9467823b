// Watcher: notifies the simulator whenever the data path relies on other nodes.
//
// Most such events leave no state behind that a checker could inspect after the turn. A watcher
// changes nothing in the node. Outside the simulator none is installed, and each call site costs
// one load and one predictable branch.
#pragma once

#include <cstdint>

#include "cluster/data/messages.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Watcher {
 public:
  struct Reply {
    Level level = Level::quorum;
    uint64_t count = 0;  // of the newest change that the reply reflects
    uint64_t read = 0;   // from on_read(); 0 if the command changed something
  };

  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;
  virtual ~Watcher() = default;

  // A command has run at a primary and changed nothing. Returns the value for Reply::read.
  [[nodiscard]] virtual uint64_t on_read(NodeNumber primary) = 0;

  // The primary of `entry` releases a reply.
  virtual void on_reply(PartitionIndex index, const topology::Partition& entry,
                        const Reply& reply) = 0;

  // A replica that is in sync has logged all changes up to `position`.
  virtual void on_logged(PartitionIndex index, NodeNumber node, const Position& position) = 0;

  // A coordinator answers an agreement read with the state at `position`.
  virtual void on_agreement(PartitionIndex index, const topology::Partition& entry,
                            const Position& position) = 0;

  // The primary of `entry` asks the leader to switch to the new replicas.
  virtual void on_move_complete(PartitionIndex index, const topology::Partition& entry) = 0;

  // Null outside the simulator.
  static inline Watcher* installed = nullptr;

 protected:
  Watcher() = default;
};

}  // namespace quoris::data
