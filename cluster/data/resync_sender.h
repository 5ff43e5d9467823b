// ResyncSender: brings other nodes' replicas of a partition in sync with the local one.
//
// A replica whose state is a prefix of the local one gets the changes that it missed (the tail), if
// the backlog has them. Otherwise a resync compares leaves and sends what differs. Both run in
// slices while commands go on. New changes follow in the stream, and the receiver applies them to a
// leaf once that leaf was found equal or its values have arrived.
//
// A resync handles one range of leaves after another, with several ranges in flight:
//   LeafHashes ------>                   the hashes at one count
//              <------ DifferingLeaves   the leaves that differ, with the receiver's keys
//   LeafValues ------>                   what the receiver lacks, at a later count
// InSync ends it. A large value takes several messages (leaf_in_parts.h).
//
// A Merkle descent (merkle_tree.h) replaces the LeafHashes, unless most leaves must differ anyway
// or the receiver runs release 0.1.0.
//
// docs/protocol.md, "Resync".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "cluster/data/context.h"
#include "cluster/data/leaf_in_parts.h"
#include "cluster/data/merkle_tree.h"

namespace quoris::data {

class ResyncSender {
 public:
  // `state` and `results` are the replica's, and outlive this.
  ResyncSender(Context& context, PartitionIndex index, const ReplicaState& state,
               const ResultTable& results)
      : context_(context), index_(index), state_(state), results_(results) {}

  // Drops all requests. The replicas repeat them in the new epoch.
  void begin_epoch(Epoch epoch);

  // --- the backlog -------------------------------------------------------------------------------
  // Adds the newest change to the backlog.
  void remember(Epoch epoch, Bytes batch);
  void forget_oldest();

  // Clears the backlog, because the replica has reached its position without these changes.
  void forget_changes() { backlog_.clear(); }

  // --- other replicas ----------------------------------------------------------------------------
  // Starts to bring a replica in sync that has this state and this many keys.
  void bring_in_sync(NodeNumber to, uint64_t request, const ReplicaState& state, uint64_t keys);
  void on_differing(NodeNumber from, const DifferingLeaves& message);
  void on_tree_query(NodeNumber from, const TreeQuery& query);
  // Starts a resync that had to wait for others.
  void begin_requested_resync(NodeNumber to);

  void forget(NodeNumber to) {
    tails_.erase(to);
    resyncs_.erase(to);
    asked_.erase(to);
    installing_.erase(to);
  }

  void note_in_sync(NodeNumber node) { installing_.erase(node); }

  // Abandons resyncs whose receiver is silent.
  void tick();

  // A resync to the node is running, or the node is still installing one.
  [[nodiscard]] bool resyncs_with(NodeNumber node) const {
    return resyncs_.contains(node) || installing_.contains(node);
  }

  [[nodiscard]] size_t resync_count() const { return resyncs_.size(); }

  [[nodiscard]] bool is_sending() const { return !tails_.empty() || !resyncs_.empty(); }

  // Runs one slice. Returns its cost in key lookups; 0 if there is nothing to do now.
  size_t work();

 private:
  struct BacklogEntry {
    Epoch epoch{0};
    uint64_t count = 0;
    Bytes batch;
  };

  struct Tail {
    uint64_t request = 0;
    uint64_t count = 0;  // of the last change that was sent
    uint64_t keys = 0;
  };

  struct Asked {
    uint64_t request = 0;
    uint64_t keys = 0;
  };

  struct Resync {
    uint64_t request = 0;
    unsigned bits = 0;
    uint32_t hashed = 0;   // the hashes of all leaves before this one were sent
    uint32_t told = 0;     // ... and compared by the receiver
    uint32_t through = 0;  // ... and the values that it lacked were sent
    std::deque<DifferingLeaves> differing;
    size_t next = 0;                              // the next leaf of differing.front()
    std::unique_ptr<LeafInParts> leaf = nullptr;  // that leaf, if it takes several messages
    size_t bytes = 0;                             // of the values that were sent
    uint64_t at_us = 0;
    bool descends = false;
    std::deque<MerkleSegment> segments = {};  // those that the receiver may still ask about
  };

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  // The backlog has all changes after `count`, and they fit into the send queue.
  [[nodiscard]] bool has_tail(NodeNumber to, uint64_t count) const;
  void request_resync(NodeNumber to, const Asked& asked);
  void begin_resync(NodeNumber to, const Asked& asked);
  size_t continue_tail(NodeNumber to, Tail& tail);
  size_t continue_resync(NodeNumber to, Resync& resync);
  size_t send_leaves(NodeNumber to, Resync& resync);
  [[nodiscard]] uint8_t segment_height(const Resync& resync) const;
  size_t hash_segment(NodeNumber to, Resync& resync);
  void send_tree_hashes(NodeNumber to, Resync& resync, const TreeNodes& nodes);
  size_t send_values(NodeNumber to, Resync& resync);

  struct Filled {
    size_t keys = 0;      // that were sent completely
    size_t elements = 0;  // of large values
  };

  [[nodiscard]] Filled fill_values(Resync& resync, LeafValues& values);
  void note_change(std::string_view batch);
  void send_end(NodeNumber to, uint64_t request, bool is_empty = false);

  Context& context_;
  PartitionIndex index_;
  const ReplicaState& state_;
  const ResultTable& results_;
  Epoch epoch_{0};
  std::deque<BacklogEntry> backlog_;  // the last changes, without gaps
  std::map<NodeNumber, Tail> tails_;
  std::map<NodeNumber, Resync> resyncs_;
  std::map<NodeNumber, Asked> asked_;  // resyncs that wait for their turn
  // Replicas that are installing a large resync, all of which is in their memory.
  std::set<NodeNumber> installing_;
};

}  // namespace quoris::data
