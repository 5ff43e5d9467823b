// Giver: brings other nodes' copies of a partition into line, from the copy that is here.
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
// and at the end InLine. Large values come in several of them (leaf_in_parts.h).
//
// docs/protocol.md, "Into line".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>

#include "cluster/data/leaf_in_parts.h"
#include "cluster/data/surroundings.h"

namespace quoris::data {

class Giver {
 public:
  // `mark` and `results` are the replica's, and outlive this.
  Giver(Surroundings& around, PartitionIndex index, const Mark& mark, const ResultTable& results)
      : around_(around), index_(index), mark_(mark), results_(results) {}

  // Whatever was asked for in another one is asked for again.
  void begin_epoch(Epoch epoch);

  // --- the last changes -------------------------------------------------------------------------
  // The one at the mark's count.
  void remember(Epoch epoch, Bytes batch);
  void forget_oldest();

  // The copy has come to its place in another way.
  void forget_changes() { recent_.clear(); }

  // --- other copies -----------------------------------------------------------------------------
  // Brings one into line that stands at `mark` and has so many keys.
  void give(NodeNumber to, uint64_t request, const Mark& mark, uint64_t keys);
  void on_differing(NodeNumber from, const Differing& message);
  // A walk that was asked for, and had to wait for others.
  void begin_asked_walk(NodeNumber to);

  void forget(NodeNumber to) {
    tails_.erase(to);
    walks_.erase(to);
    asked_.erase(to);
    installing_.erase(to);
  }

  // The other copy has come into line.
  void note_in_line(NodeNumber node) { installing_.erase(node); }

  // Gives up walks of which nothing is heard.
  void tick();

  // Or that one has still to install what it got.
  [[nodiscard]] bool walks_with(NodeNumber node) const {
    return walks_.contains(node) || installing_.contains(node);
  }

  [[nodiscard]] size_t walks() const { return walks_.size(); }

  [[nodiscard]] bool is_giving() const { return !tails_.empty() || !walks_.empty(); }

  // A slice. Returns how much was done, in looks at a key; 0: there is nothing to do now.
  size_t work();

 private:
  struct Recent {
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

  struct Walk {
    uint64_t request = 0;
    unsigned bits = 0;
    uint32_t hashed = 0;   // the leaves before it were sent
    uint32_t told = 0;     // ... and compared there
    uint32_t through = 0;  // ... and the other copy has what it lacked
    std::deque<Differing> differing;
    size_t next = 0;                              // leaf of the first of these
    std::unique_ptr<LeafInParts> leaf = nullptr;  // that one, if it takes several messages
    size_t bytes = 0;                             // of the values that were sent
    uint64_t at_us = 0;
  };

  [[nodiscard]] Where where() const { return {.partition = index_, .epoch = epoch_}; }

  // The changes since are remembered, and are not too many.
  [[nodiscard]] bool has_tail(NodeNumber to, uint64_t count) const;
  void ask_for_walk(NodeNumber to, const Asked& asked);
  void begin_walk(NodeNumber to, const Asked& asked);
  size_t continue_tail(NodeNumber to, Tail& tail);
  size_t continue_walk(NodeNumber to, Walk& walk);
  size_t send_leaves(NodeNumber to, Walk& walk);
  size_t send_values(NodeNumber to, Walk& walk);

  struct Filled {
    size_t keys = 0;      // that are through
    size_t elements = 0;  // of large values
  };

  [[nodiscard]] Filled fill_values(Walk& walk, Values& values);
  void note_change(std::string_view batch);
  void send_end(NodeNumber to, uint64_t request, bool is_empty = false);

  Surroundings& around_;
  PartitionIndex index_;
  const Mark& mark_;
  const ResultTable& results_;
  Epoch epoch_{0};
  std::deque<Recent> recent_;  // the last changes, without gaps
  std::map<NodeNumber, Tail> tails_;
  std::map<NodeNumber, Walk> walks_;
  std::map<NodeNumber, Asked> asked_;  // walks that wait for their turn
  // Copies that have much to install behind a walk: all of it is in their memory.
  std::set<NodeNumber> installing_;
};

}  // namespace quoris::data
