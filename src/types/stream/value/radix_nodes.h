// The number of nodes that Redis's radix tree would have, which XINFO STREAM reports.
//
// The tree has one key for each block: its base ID in 16 bytes. It has a node where a key ends, one
// where keys branch, and one for each run of bytes between two of these. An empty tree has one.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <deque>
#include <functional>
#include <iterator>

#include "types/stream/value/stream_block.h"

namespace quoris::store {

// Returns how many nodes the tree would lose without the key of `block`, in logarithmic time.
[[nodiscard]] inline size_t radix_nodes_of(const std::deque<StreamBlock>& blocks,
                                           const std::deque<StreamBlock>::const_iterator& block) {
  constexpr int kKeyBytes = 16;
  const auto common_bytes = [](const StreamBlock& left, const StreamBlock& right) {
    const StreamId a = left.base();
    const StreamId b = right.base();
    return (a.ms != b.ms ? std::countl_zero(a.ms ^ b.ms) : 64 + std::countl_zero(a.seq ^ b.seq)) /
           8;
  };
  // The longest prefix that the key shares with a key outside the range, or -1 if there is none.
  const auto depth_outside = [&](const auto& first, const auto& end) {
    return std::max(first == blocks.begin() ? -1 : common_bytes(*std::prev(first), *block),
                    end == blocks.end() ? -1 : common_bytes(*end, *block));
  };
  const auto run = [](int parent, int child) -> size_t { return child > parent + 1 ? 1 : 0; };
  const int branch = depth_outside(block, std::next(block));
  if (branch < 0) return 1;
  const size_t leaf = 1 + run(branch, kKeyBytes);

  // The keys below that branch.
  const auto is_below = [&](const StreamBlock& one) { return common_bytes(one, *block) >= branch; };
  const auto first = std::partition_point(blocks.begin(), block, std::not_fn(is_below));
  const auto end = std::partition_point(block, blocks.end(), is_below);
  const auto last = std::prev(end);
  const int child = common_bytes(*(first == block ? std::next(first) : first),
                                 *(last == block ? std::prev(last) : last));
  if (child == branch) return leaf;
  // Only this key causes the branch, whose node takes the place of one run.
  return leaf + run(depth_outside(first, end), branch) + run(branch, child);
}

}  // namespace quoris::store
