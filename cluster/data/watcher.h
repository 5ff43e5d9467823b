// Watcher: hooks through which the simulator checks replies, acknowledgements and moves.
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
    uint64_t count = 0;  // the number of the newest change that the reply reflects
    uint64_t read = 0;   // the result of on_read(), or 0 if the command changed data
  };

  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;
  virtual ~Watcher() = default;

  // Called when a command has run at a primary and changed nothing. Returns Reply::read.
  [[nodiscard]] virtual uint64_t on_read(NodeNumber primary) = 0;

  // Called when the partition's primary sends a reply.
  virtual void on_reply(PartitionIndex index, const topology::Partition& entry,
                        const Reply& reply) = 0;

  // Called when an in-sync replica has logged all changes up to `position`.
  virtual void on_logged(PartitionIndex index, NodeNumber node, const Position& position) = 0;

  // Called when a coordinator answers a read from a majority of replicas that are at `position`.
  virtual void on_agreement(PartitionIndex index, const topology::Partition& entry,
                            const Position& position) = 0;

  // Called when the primary asks the Raft leader to switch the partition to its new replicas.
  virtual void on_move_complete(PartitionIndex index, const topology::Partition& entry) = 0;

  // Null outside the simulator.
  static inline Watcher* installed = nullptr;

 protected:
  Watcher() = default;
};

}  // namespace quoris::data
