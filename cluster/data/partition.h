// Partition: a node's share of one partition: its Replica, and a Leadership while it is primary.
//
// enter() gets each newer entry of the map, in order, though some may be skipped. Messages of other
// epochs are ignored. Before open() this process has had no lease, so it only tracks epochs.
// docs/internals/protocol.md, "Fence".
#pragma once

#include <memory>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/primary/leadership.h"
#include "cluster/data/replica/replica.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Partition {
 public:
  // A replaced primary's lease ends at most `lease_us` after this node applies the new map.
  struct Times {
    uint64_t lease_us = 0;  // includes the drift of two clocks
  };

  Partition(Context& context, PartitionIndex index, const Times& times)
      : context_(context), index_(index), replica_(context, index), times_(times) {}

  [[nodiscard]] Replica& replica() { return replica_; }

  [[nodiscard]] const Replica& replica() const { return replica_; }

  [[nodiscard]] const topology::Partition& entry() const { return entry_; }

  // Returns true once this process has had its first lease, and so takes part in the protocol.
  [[nodiscard]] bool is_open() const { return is_open_; }

  // Returns true if this process has been the primary in all epochs from `first` on.
  [[nodiscard]] bool is_primary_since(Epoch first) const {
    return primary_since_ != Epoch{0} && primary_since_ <= first;
  }

  // Returns true if this node is the primary and serves requests.
  [[nodiscard]] bool is_led_here() const {
    return leadership_ != nullptr && leadership_->is_active();
  }

  // Returns this primary's locks, or null if no transaction holds any.
  [[nodiscard]] const PartitionLocks* locks() const {
    return leadership_ != nullptr && leadership_->locks().is_held() ? &leadership_->locks()
                                                                    : nullptr;
  }

  // Returns true if this node is the primary, and doesn't serve yet or has a replica out of sync.
  [[nodiscard]] bool is_behind() const {
    return is_primary_ && (leadership_ == nullptr || !leadership_->is_complete());
  }

  // Returns true if this node can tell that a quorum has everything in its replica, and that the
  // replica has all changes that the primary's later messages have followed.
  // docs/internals/protocol.md, "Changes".
  [[nodiscard]] bool is_stable() const;
  // These are the conditions of is_stable() for a replica that is not the primary: those of the
  // map, of the change stream, and of the two logs.
  [[nodiscard]] bool can_be_stable() const;
  [[nodiscard]] bool follows_primary() const;
  [[nodiscard]] bool is_on_both_logs(uint64_t count) const;

  [[nodiscard]] bool is_on_both_logs() const {
    return is_on_both_logs(replica_.state().position.count);
  }

  // Returns this node's Leadership, even during the takeover, or null if it is not the primary.
  [[nodiscard]] const Leadership* primary_role() const { return leadership_.get(); }

  // Returns this node's state as the partition's primary. REQUIRES: is_led_here().
  [[nodiscard]] Leadership& leadership() { return *leadership_; }

  [[nodiscard]] const Leadership& leadership() const { return *leadership_; }

  // Queues or runs a request. Refuses it unless this node is the primary in the request's epoch.
  void on_request(NodeNumber from, const Request& request);

  // Drops these requests if they still wait, and returns their number.
  size_t cancel(NodeNumber from, std::span<const uint64_t> ids) {
    return leadership_ == nullptr ? 0 : leadership_->queue().cancel(from, ids);
  }

  // The number of prefetch steps for a message. Each step follows pointers loaded by the last.
  static constexpr int kPrefetchSteps = 3;

  // Prefetches for a request or change. `coordinator` is the node whose result it stores, or 0.
  void prefetch(int step, NodeNumber coordinator) const {
    if (step == 0) return store::prefetch_between(this, replica_.end_of_hot_members());
    if (step == 1) {
      replica_.results().prefetch_shelf(coordinator);
      if (leadership_ != nullptr) leadership_->prefetch_for_request();
    } else {
      replica_.results().prefetch_queues(coordinator);
      if (leadership_ != nullptr) leadership_->prefetch_queues();
    }
  }

  void prefetch_for_acknowledgement(int step) const {
    if (step == 0) return store::prefetch_between(this, &replica_.results());
    if (leadership_ == nullptr) return;
    step == 1 ? leadership_->prefetch_for_acknowledgement() : leadership_->prefetch_queues();
  }

  void enter(const topology::Partition& entry, BootNumber boot);
  void open();
  // Ends this node's part in the current epoch. enter() follows after the fork.
  void end_for_fork();
  // Makes this new partition continue the history of the one that was divided.
  void fork_from(const Partition& parent);
  // Returns true if tick() has nothing to do.
  [[nodiscard]] bool is_at_rest() const;
  void tick();
  // Does one slice of background work. Returns its cost in key lookups, or 0 if there is nothing to
  // do now.
  size_t work();
  // Acknowledges logged changes, and releases the replies that may now be sent.
  void end_turn(uint64_t now_us);

  // Tells a node that has begun to read from its replicas what this primary has logged.
  void repeat_acknowledgement(NodeNumber to);

  // Replicates a batch that a command, expiry or eviction made here. REQUIRES: is_led_here().
  void on_own_change(std::span<const store::Mutation> mutations, std::string_view batch);
  // Called by LogProgress when a write of the replica has become durable in this node's log.
  void on_logged(uint64_t generation, uint64_t count, bool is_state_record);

  // --- messages ---------------------------------------------------------------------------------
  // Handles a message about this partition. May move from `item`.
  void on_item(NodeNumber from, Item& item);
  void on_change(NodeNumber from, Change& message);
  void on_acknowledged(NodeNumber from, const Acknowledged& message);
  void on_restart(NodeNumber node);
  // Called when node `from` has dropped changes that it had queued for this node.
  void on_changes_dropped(NodeNumber from);

 private:
  struct Predecessor {
    topology::Primary primary;  // node 0: unknown, because epochs were missed
    uint64_t replaced_us = 0;
  };

  [[nodiscard]] bool is_replica() const { return is_replica_; }

  [[nodiscard]] bool is_current(Epoch epoch) const;
  // Starts this node's role in the epoch. `last` is its leadership of the previous epoch, or null.
  void begin(Leadership* last);
  void remember_predecessor(Epoch next);
  [[nodiscard]] uint64_t predecessors_until_us();
  void acknowledge();
  // Tells the primary whether the next acknowledgement states an fsync, if that has changed.
  void state_fsync();
  // Passes this primary's acknowledgement on to the replicas that need it for is_stable().
  void share_acknowledgement(const Acknowledged& own);
  void on_in_sync();

  template <class Message>
  void on(NodeNumber from, Message& message);

  // The members that every request or change uses come first, so that they share cache lines.
  Context& context_;
  PartitionIndex index_;
  bool is_primary_ = false;  // the cluster map names this process as the primary
  bool is_replica_ = false;  // the cluster map lists this node as a present or future replica
  bool is_open_ = false;
  std::unique_ptr<Leadership> leadership_;
  std::optional<uint64_t> acknowledged_;  // the change count last acknowledged in this epoch
  std::optional<uint64_t> primary_acknowledged_;  // the same, by the primary
  topology::Partition entry_;
  Replica replica_;
  Times times_;
  std::vector<Predecessor> predecessors_;
  Epoch primary_since_{0};
};

}  // namespace quoris::data
