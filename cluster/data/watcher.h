// Watcher: hooks through which the simulator checks replies, acknowledgements and moves.
//
// Most such events leave no state behind that a checker could inspect after the turn. A watcher
// changes nothing in the node. Outside the simulator none is installed, and each call site costs
// one load and one predictable branch.
#pragma once

#include <cstdint>

#include "cluster/data/transport/messages.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Coordinator;
class OpenRequest;

class Watcher {
 public:
  struct Reply {
    Level level = Level::quorum;
    uint64_t count = 0;       // the number of the newest change that the reply reflects
    uint64_t read = 0;        // the result of on_read(), or 0 if the command changed data
    NodeNumber confirmer{0};  // the request's sender, if that replaces the map check
  };

  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;
  virtual ~Watcher() = default;

  // Called when a command has run at a primary and changed nothing. The result becomes Reply::read.
  [[nodiscard]] virtual uint64_t on_read(NodeNumber primary) = 0;

  // Called when the partition's primary sends a reply.
  virtual void on_reply(PartitionIndex index, const topology::Partition& entry,
                        const Reply& reply) = 0;

  // Called when an in-sync replica has logged all changes up to `position`.
  virtual void on_logged(PartitionIndex index, NodeNumber node, const Position& position) = 0;

  // Called when a coordinator answers an agreement read. The answer of `last` made the majority.
  virtual void on_agreement(const Coordinator& coordinator, const OpenRequest& read,
                            const topology::Partition& entry, NodeNumber last,
                            const Position& position_of_last) = 0;

  // Called when a read may run on the coordinator's own replica, which is at `position`. `barrier`
  // is the result of the on_read() call at the opening of the read's barrier.
  virtual void on_local_read(const Coordinator& coordinator, NodeNumber reader,
                             PartitionIndex index, const topology::Partition& entry,
                             const Position& position, uint64_t barrier) = 0;
  // Called when the reply of such a read may leave. It shows no change after `position`.
  virtual void on_local_reply(NodeNumber reader, PartitionIndex index,
                              const topology::Partition& entry, const Position& position) = 0;

  // Called when a primary begins to handle a request, which it will either run or look up.
  virtual void on_request(const Origin& origin, const Request& request) = 0;

  // Called when a request has run. `change` is the number of its last change, or 0 if it made none.
  virtual void on_run(const Origin& origin, const Request& request, uint64_t change) = 0;

  // Called when the primary of `entry` sends an answer that reflects the changes up to `count`.
  virtual void on_answer(PartitionIndex index, const topology::Partition& entry,
                         const Origin& origin, const Answer& answer, uint64_t count) = 0;

  // Called when a coordinator ends a write as uncertain. Later requests have ids above `last_id`.
  virtual void on_uncertain(const Coordinator& coordinator, const OpenRequest& write,
                            uint64_t last_id) = 0;

  // Called when the primary asks the Raft leader to switch the partition to its new replicas.
  virtual void on_move_complete(PartitionIndex index, const topology::Partition& entry) = 0;

  // The watcher that the simulator has installed, or null outside the simulator.
  static inline Watcher* installed = nullptr;

 protected:
  Watcher() = default;
};

}  // namespace quoris::data
