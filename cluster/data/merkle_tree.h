// The Merkle tree of a partition, and the descent of a resync's receiver through it.
//
// An inner node's hash is the XOR of its leaves' hashes (replica_store.h). Only the root is kept up
// to date, as the digest of anti-entropy. The rest is computed on demand, one segment (a subtree of
// some 50,000 keys) at a time and in slices, so each side reads each key once:
//
//   DescentStart ------>
//   TreeHashes   ------>                   the top of a segment
//                <------ TreeQuery         the nodes that differ
//   TreeHashes   ------>                   their children, and so on down to the leaves
//                <------ DifferingLeaves   then as in resync_sender.h
//
// Writes go on meanwhile, so the leaves of a node are hashed at different counts. That is safe
// because the receiver skips all changes of uncovered leaves, and never covers a leaf by a hash if
// it has skipped one of its changes. Any other leaf has been the same since the descent began.
// docs/protocol.md, "Resync".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/data/context.h"

namespace quoris::data {

// Bounds the memory and the time that a peer's DescentStart can ask for.
inline constexpr unsigned kSegmentHeightMax = 16;

// The leaf hashes of one subtree, from which those of its inner nodes follow.
class MerkleSegment {
 public:
  // Node `number` at `height`, in a tree of 2^bits leaves.
  MerkleSegment(unsigned bits, unsigned height, uint32_t number)
      : bits_(bits), height_(height), number_(number) {}

  [[nodiscard]] uint32_t number() const { return number_; }

  // Returns the first leaf after this segment.
  [[nodiscard]] uint32_t end() const { return (number_ + 1) << height_; }

  [[nodiscard]] bool is_hashed() const { return leaves_.size() == size_t{1} << height_; }

  // Hashes the next leaves. Returns the cost in key lookups. REQUIRES: !is_hashed().
  size_t hash_slice(Context& context, PartitionIndex index);

  // Returns nothing unless the nodes are well-formed and in this segment, and is_hashed().
  [[nodiscard]] std::optional<std::vector<uint64_t>> hashes_of(const TreeNodes& nodes) const;

  // Returns the nodes whose hashes the sender starts the segment with.
  [[nodiscard]] TreeNodes top(unsigned fan_out_bits) const;

 private:
  unsigned bits_;
  unsigned height_;
  uint32_t number_;
  std::vector<uint64_t> leaves_;
};

// The receiver's side: covers the leaves that are equal, and lists the keys of the others.
class MerkleDescent {
 public:
  // REQUIRES: start.segment_height <= start.bits; `covered` outlives this.
  MerkleDescent(Context& context, NodeNumber sender, const DescentStart& start, Covered& covered)
      : context_(context),
        sender_(sender),
        start_(start),
        covered_(covered),
        own_(start.bits, start.segment_height, 0) {}

  // Keeps the message for work(). One that is malformed is ignored, and the resync times out.
  void on_hashes(TreeHashes&& message);

  [[nodiscard]] bool has_work() const;
  // Runs one slice. Returns its cost in key lookups; 0 if there is nothing to do now.
  size_t work();

  // All leaves before this one are covered, or were reported as differing.
  [[nodiscard]] uint32_t compared() const { return compared_; }

 private:
  void compare(const TreeHashes& message);
  void cover(uint32_t node, unsigned height);
  size_t report_differing();

  Context& context_;
  NodeNumber sender_;
  DescentStart start_;
  Covered& covered_;
  MerkleSegment own_;                        // the segment that is being compared
  bool is_descended_ = false;                // its leaves that are still uncovered differ
  std::map<uint32_t, TreeHashes> received_;  // by segment
  uint32_t compared_ = 0;
};

}  // namespace quoris::data
