// ResyncSender: brings other nodes' copies of a partition into line, from the copy that is here.
//
// One whose place this copy has passed gets the changes since (the tail), if they are remembered;
// else a walk compares leaves and sends what differs. Both go in slices between the turns of the
// node, while commands go on: what they change follows in the stream, and counts from the moment
// when a leaf is equal, or its values were sent.
//
// A walk, stretch by stretch, some of them on their way at a time:
//   Leaves ------>                 hashes, as they are at a count
//          <------ Differing       which of them differ, and the keys there
//   Values ------>                 what is lacking there, as it is at a later count
// and at the end InSync. Large values come in several of them (leaf_in_parts.h).
//
// docs/protocol.md, "Into line".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "cluster/data/context.h"
#include "cluster/data/leaf_in_parts.h"

namespace quoris::data {

class ResyncSender {
 public:
  // `mark` and `results` are the replica's, and outlive this.
  ResyncSender(Context& context, PartitionIndex index, const ReplicaState& state,
               const ResultTable& results)
      : context_(context), index_(index), state_(state), results_(results) {}

  // Whatever was asked for in another one is asked for again.
  void begin_epoch(Epoch epoch);

  // --- the last changes -------------------------------------------------------------------------
  // The one at the mark's count.
  void remember(Epoch epoch, Bytes batch);
  void forget_oldest();

  // The copy has come to its place in another way.
  void forget_changes() { backlog_.clear(); }

  // --- other copies -----------------------------------------------------------------------------
  // Brings one into line that stands at `mark` and has so many keys.
  void bring_in_sync(NodeNumber to, uint64_t request, const ReplicaState& state, uint64_t keys);
  void on_differing(NodeNumber from, const DifferingLeaves& message);
  // A walk that was asked for, and had to wait for others.
  void begin_requested_resync(NodeNumber to);

  void forget(NodeNumber to) {
    tails_.erase(to);
    resyncs_.erase(to);
    asked_.erase(to);
    installing_.erase(to);
  }

  // The other copy has come into line.
  void note_in_sync(NodeNumber node) { installing_.erase(node); }

  // Gives up walks of which nothing is heard.
  void tick();

  // Or that one has still to install what it got.
  [[nodiscard]] bool resyncs_with(NodeNumber node) const {
    return resyncs_.contains(node) || installing_.contains(node);
  }

  [[nodiscard]] size_t resync_count() const { return resyncs_.size(); }

  [[nodiscard]] bool is_sending() const { return !tails_.empty() || !resyncs_.empty(); }

  // A slice. Returns how much was done, in looks at a key; 0: there is nothing to do now.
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
    uint32_t hashed = 0;   // the leaves before it were sent
    uint32_t told = 0;     // ... and compared there
    uint32_t through = 0;  // ... and the other copy has what it lacked
    std::deque<DifferingLeaves> differing;
    size_t next = 0;                              // leaf of the first of these
    std::unique_ptr<LeafInParts> leaf = nullptr;  // that one, if it takes several messages
    size_t bytes = 0;                             // of the values that were sent
    uint64_t at_us = 0;
  };

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  // The changes since are remembered, and are not too many.
  [[nodiscard]] bool has_tail(NodeNumber to, uint64_t count) const;
  void request_resync(NodeNumber to, const Asked& asked);
  void begin_resync(NodeNumber to, const Asked& asked);
  size_t continue_tail(NodeNumber to, Tail& tail);
  size_t continue_resync(NodeNumber to, Resync& resync);
  size_t send_leaves(NodeNumber to, Resync& resync);
  size_t send_values(NodeNumber to, Resync& resync);

  struct Filled {
    size_t keys = 0;      // that are through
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
  std::map<NodeNumber, Asked> asked_;  // walks that wait for their turn
  // Copies that have much to install behind a walk: all of it is in their memory.
  std::set<NodeNumber> installing_;
};

}  // namespace quoris::data
