// Partition: a node's part in one partition: its copy, and while it is the primary the leadership.
//
// enter() is told each newer entry of the map, in order, though some may be missing; messages of
// other epochs are passed over. Before open() the node has not been told yet that this life of it
// may speak, and only epochs are followed.
// docs/protocol.md, "Fence".
#pragma once

#include <memory>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/leadership.h"
#include "cluster/data/replica.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Partition {
 public:
  // A primary's lease has surely ended so long after this node applied the map that replaced it.
  struct Times {
    uint64_t lease_us = 0;  // with the drift of two clocks
  };

  Partition(Context& context, PartitionIndex index, const Times& times)
      : context_(context), index_(index), times_(times), replica_(context, index) {}

  [[nodiscard]] Replica& replica() { return replica_; }

  [[nodiscard]] const Replica& replica() const { return replica_; }

  [[nodiscard]] const topology::Partition& entry() const { return entry_; }

  // This process has had its first lease, and takes part in the protocol.
  [[nodiscard]] bool is_open() const { return is_open_; }

  // Commands may run here, and nowhere else.
  [[nodiscard]] bool is_led_here() const {
    return leadership_ != nullptr && leadership_->is_active();
  }

  // This node is the primary, and has yet to serve requests or to bring copies into line.
  [[nodiscard]] bool is_behind() const {
    return is_primary_ && (leadership_ == nullptr || !leadership_->is_complete());
  }

  // Null unless this node is the primary; the takeover may be incomplete.
  [[nodiscard]] const Leadership* primary_role() const { return leadership_.get(); }

  // REQUIRES: is_led_here().
  [[nodiscard]] Leadership& leadership() { return *leadership_; }

  [[nodiscard]] const Leadership& leadership() const { return *leadership_; }

  // Refuses the request unless this node is the primary in its epoch.
  void on_request(NodeNumber from, const Request& request);

  // As RequestQueue::cancel().
  size_t cancel(NodeNumber from, std::span<const uint64_t> ids) {
    return leadership_ == nullptr ? 0 : leadership_->queue().cancel(from, ids);
  }

  void enter(const topology::Partition& entry, BootNumber boot);
  void open();
  // Without a tick nothing is missed.
  [[nodiscard]] bool is_at_rest() const;
  void tick();
  // A slice of what doesn't have to be done in one turn. Returns its size in looks at a key; 0:
  // there is nothing to do now.
  size_t work();
  // What was told in this turn may let replies leave.
  void end_turn();

  // A batch that a command, expiry or eviction made here. REQUIRES: is_led_here().
  void on_own_change(const Bytes& batch);
  // Of this node's log.
  void on_logged(uint64_t generation, uint64_t count, bool is_state_record);

  // --- messages ---------------------------------------------------------------------------------
  // It may move from the item.
  void on_item(NodeNumber from, Item& item);
  void on_restart(NodeNumber node);
  // Changes from there were dropped on their way.
  void on_changes_dropped(NodeNumber from);

 private:
  struct Predecessor {
    topology::Primary primary;  // node 0: epochs were missed, it may be anybody
    uint64_t replaced_us = 0;
  };

  [[nodiscard]] bool is_replica() const;
  [[nodiscard]] bool is_current(Epoch epoch) const;
  // `last`: the leadership of the epoch just before, if there was one here.
  void begin(Leadership* last);
  void remember_predecessor(Epoch next);
  [[nodiscard]] uint64_t predecessors_until_us();
  void acknowledge();
  void on_in_sync();

  template <class Message>
  void on(NodeNumber from, Message& message);

  Context& context_;
  PartitionIndex index_;
  Times times_;
  topology::Partition entry_;
  bool is_primary_ = false;  // by the map, in this life
  bool is_open_ = false;
  Replica replica_;
  std::unique_ptr<Leadership> leadership_;
  std::vector<Predecessor> predecessors_;
  std::optional<uint64_t> acknowledged_;  // as the primary was told in this epoch
};

}  // namespace quoris::data
