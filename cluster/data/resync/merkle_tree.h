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
// Writes go on meanwhile, so the leaves of a node are hashed at different positions. That is safe:
// the receiver skips the changes of a leaf until the leaf is in sync (*covered*), and a matching
// hash covers a leaf only if none of its changes was skipped.
// docs/internals/repair.md, "Resync".
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/data/context.h"

namespace quoris::data {

// The largest segment height that a peer's DescentStart may ask for. It bounds memory and time.
inline constexpr unsigned kSegmentHeightMax = 16;

// The leaf hashes of one subtree. The hashes of its inner nodes are computed from them.
class MerkleSegment {
 public:
  // The subtree whose root is node `number` at `height`, in a tree of 2^bits leaves.
  MerkleSegment(unsigned bits, unsigned height, uint32_t number)
      : bits_(bits), height_(height), number_(number) {}

  [[nodiscard]] uint32_t number() const { return number_; }

  // Returns the first leaf after this segment.
  [[nodiscard]] uint32_t end() const { return (number_ + 1) << height_; }

  [[nodiscard]] bool is_hashed() const { return leaves_.size() == size_t{1} << height_; }

  // Hashes the next leaves. Returns the cost in key lookups. REQUIRES: !is_hashed().
  size_t hash_slice(Context& context, PartitionIndex index);

  // Returns the hashes of `nodes`. Returns nothing if they are malformed or outside this segment,
  // or if the segment is not completely hashed yet.
  [[nodiscard]] std::optional<std::vector<uint64_t>> hashes_of(const TreeNodes& nodes) const;

  // Returns the tree nodes whose hashes are sent first for this segment.
  [[nodiscard]] TreeNodes top(unsigned fan_out_bits) const;

 private:
  unsigned bits_;
  unsigned height_;
  uint32_t number_;
  std::vector<uint64_t> leaves_;
};

// The receiver's side of a Merkle tree comparison. It marks equal leaves as in sync, and sends its
// keys of the differing leaves.
class MerkleDescent {
 public:
  // REQUIRES: start.segment_height <= start.bits; `covered` outlives this.
  MerkleDescent(Context& context, NodeNumber sender, const DescentStart& start, Covered& covered)
      : context_(context),
        sender_(sender),
        start_(start),
        covered_(covered),
        own_(start.bits, start.segment_height, 0) {}

  // Queues the message for work(). A malformed message is ignored, so the resync times out.
  void on_hashes(TreeHashes&& message);

  [[nodiscard]] bool has_work() const;
  // Does a bounded amount of work. Returns its cost in key lookups, or 0 if there is no work.
  size_t work();

  // Returns the first leaf that has been neither found equal nor reported as differing.
  [[nodiscard]] uint32_t compared() const { return compared_; }

 private:
  void compare(const TreeHashes& message);
  void cover(uint32_t node, unsigned height);
  size_t report_differing();

  Context& context_;
  NodeNumber sender_;
  DescentStart start_;
  Covered& covered_;
  MerkleSegment own_;          // the segment that is being compared
  bool is_descended_ = false;  // the comparison of `own_` is done; its remaining leaves differ
  std::map<uint32_t, TreeHashes> received_;  // hashes that await comparison, by segment number
  uint32_t compared_ = 0;
};

}  // namespace quoris::data
