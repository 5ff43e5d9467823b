#include "cluster/data/resync/merkle_tree.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

uint8_t child_height(unsigned height, unsigned fan_out_bits) {
  return static_cast<uint8_t>(height - std::min(height, fan_out_bits));
}

}  // namespace

// --- MerkleSegment ------------------------------------------------------------------------------

size_t MerkleSegment::hash_slice(Context& context, PartitionIndex index) {
  const uint32_t from = (number_ << height_) + static_cast<uint32_t>(leaves_.size());
  const uint32_t until = std::min(from + context.resync_sizes().leaves_at_once, end());
  const std::vector<uint64_t> hashes =
      context.replica_store().leaf_hashes(index, bits_, from, until);
  leaves_.insert(leaves_.end(), hashes.begin(), hashes.end());
  return (context.replica_store().size(index) >> bits_) * hashes.size() + 1;
}

std::optional<std::vector<uint64_t>> MerkleSegment::hashes_of(const TreeNodes& nodes) const {
  const bool is_ascending =
      std::ranges::adjacent_find(nodes.parents, std::greater_equal()) == nodes.parents.end();
  if (!is_hashed() || nodes.parent_height > height_ || nodes.height > nodes.parent_height ||
      !is_ascending) {
    return std::nullopt;
  }
  const ptrdiff_t width = ptrdiff_t{1} << nodes.height;
  std::vector<uint64_t> hashes;
  for (const uint32_t parent : nodes.parents) {
    if (parent >> (height_ - nodes.parent_height) != number_) return std::nullopt;
    auto leaf = leaves_.begin() + ((parent << nodes.parent_height) - (number_ << height_));
    const auto last = leaf + (ptrdiff_t{1} << nodes.parent_height);
    for (; leaf != last; leaf += width) {
      hashes.push_back(std::accumulate(leaf, leaf + width, uint64_t{0}, std::bit_xor()));
    }
  }
  return hashes;
}

// If the segment is the whole tree, start with the root's children to save a round trip. With
// several segments, that round trip overlaps with the hashing of the next segment.
TreeNodes MerkleSegment::top(unsigned fan_out_bits) const {
  return {.parent_height = static_cast<uint8_t>(height_),
          .parents = {number_},
          .height = child_height(height_, height_ == bits_ ? fan_out_bits : 0)};
}

// --- MerkleDescent ------------------------------------------------------------------------------

void MerkleDescent::on_hashes(TreeHashes&& message) {
  const TreeNodes& nodes = message.nodes;
  if (nodes.parents.empty() || nodes.parent_height > start_.segment_height) return;
  const uint32_t segment = nodes.parents.front() >> (start_.segment_height - nodes.parent_height);
  if (segment < own_.number() || segment >= covered_.leaves() >> start_.segment_height) return;
  received_.insert_or_assign(segment, std::move(message));
}

bool MerkleDescent::has_work() const {
  return compared_ < covered_.leaves() &&
         (!own_.is_hashed() || is_descended_ || received_.contains(own_.number()));
}

size_t MerkleDescent::work() {
  if (!has_work()) return 0;
  if (!own_.is_hashed()) return own_.hash_slice(context_, start_.where.partition);
  if (is_descended_) return report_differing();
  compare(received_.extract(own_.number()).mapped());
  return 1;
}

void MerkleDescent::compare(const TreeHashes& message) {
  const TreeNodes& nodes = message.nodes;
  const std::optional<std::vector<uint64_t>> own = own_.hashes_of(nodes);
  if (!own || own->size() != message.hashes.size()) return;
  const auto levels = static_cast<unsigned>(nodes.parent_height - nodes.height);
  TreeNodes next{.parent_height = nodes.height, .parents = {}};
  for (uint32_t i = 0; i < own->size(); ++i) {
    const uint32_t node = (nodes.parents[i >> levels] << levels) + i % (uint32_t{1} << levels);
    if ((*own)[i] == message.hashes[i]) {
      cover(node, nodes.height);
    } else {
      next.parents.push_back(node);
    }
  }
  is_descended_ = next.parents.empty() || nodes.height == 0;
  if (is_descended_) return;
  QUORIS_REACHED("data: a resync descends into a subtree");
  // If all children differ, ask for their leaves directly to save the round trips in between.
  const bool do_all_differ = levels > 0 && next.parents.size() == own->size();
  next.height =
      do_all_differ ? uint8_t{0} : child_height(nodes.height, context_.resync_sizes().fan_out_bits);
  context_.peers().send(
      sender_,
      TreeQuery{.where = start_.where, .request = start_.request, .nodes = std::move(next)});
}

void MerkleDescent::cover(uint32_t node, unsigned height) {
  for (uint32_t leaf = node << height; leaf < (node + 1) << height; ++leaf) {
    if (covered_.has_skipped(leaf) &&
        !QUORIS_PLANTED("data: an equal subtree covers a leaf that skipped a change")) {
      QUORIS_REACHED("data: a leaf changes after the descent has hashed it");
      continue;
    }
    covered_.add(leaf);
  }
}

size_t MerkleDescent::report_differing() {
  DifferingLeaves answer{.where = start_.where, .request = start_.request, .leaves = {}};
  size_t lookups = 1;
  for (; compared_ < own_.end(); ++compared_) {
    if (covered_.has(compared_)) continue;
    if (answer.leaves.size() == context_.resync_sizes().leaves_at_once) break;
    answer.leaves.push_back(
        context_.replica_store().keys_of(start_.where.partition, start_.bits, compared_));
    lookups += answer.leaves.back().keys.size() + 1;
  }
  answer.until = compared_;
  context_.peers().send(sender_, answer);
  if (compared_ == own_.end()) {
    own_ = MerkleSegment(start_.bits, start_.segment_height, own_.number() + 1);
    is_descended_ = false;
  }
  return lookups;
}

}  // namespace quoris::data
