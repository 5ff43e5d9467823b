#include "cluster/data/review.h"

#include <algorithm>

namespace quoris::data {

namespace {

// Of a tick, in looks at a key, of which each takes some 0.2 us. Each copy does as much for its
// primary. More: rot is found sooner; less: more is left to clients.
constexpr size_t kLooksOfTick = 100;

// What is read of one large value in a leaf costs as much as so many keys.
constexpr size_t kLooksOfPart = 200;

}  // namespace

void Review::next_partition() {
  ++partition_;
  position_ = 0;
  part_ = 0;
}

void Review::go_on(uint64_t every_us) {
  if (every_us == 0) return;
  if (began_us_ == 0) {
    began_us_ = around_.now_us();
    partition_ = partitions_.size();
  }
  if (partition_ == partitions_.size()) {
    if (around_.now_us() < began_us_ + every_us) return;
    began_us_ = around_.now_us();
    partition_ = 0;
  }
  if (debt_ >= kLooksOfTick) {
    debt_ -= kLooksOfTick;
    return;
  }
  size_t looks = debt_;
  while (looks < kLooksOfTick && partition_ < partitions_.size()) {
    looks += read_some(PartitionIndex{static_cast<uint16_t>(partition_)});
  }
  debt_ = looks - std::min(looks, kLooksOfTick);
}

size_t Review::read_some(PartitionIndex index) {
  Partition& partition = *partitions_[raw(index)];
  std::vector<NodeNumber> nodes;
  if (partition.is_led_here()) nodes = partition.leadership().progress().followed_by();
  std::erase_if(nodes, [this](NodeNumber node) { return !around_.peers().has_heard(node); });
  Copies& copies = around_.copies();
  if (nodes.empty() || copies.is_empty(index)) {
    next_partition();
    return 1;
  }
  const unsigned bits = leaf_bits_for(copies.size(index), around_.walk_sizes().keys_of_leaf);
  Contents contents{.where = {.partition = index, .epoch = partition.entry().epoch},
                    .count = partition.copy().mark().place.count,
                    .bits = static_cast<uint8_t>(bits),
                    .from = position_ >> (kLeafBitsMax - bits),
                    .part = part_,
                    .hashes = {}};
  size_t looks = 1;
  size_t parts = 1;
  uint32_t next = contents.from;
  // A leaf with a large value comes alone, until all parts of that are read.
  while (looks < kLooksOfTick && next < uint32_t{1} << bits &&
         (part_ == 0 || next == contents.from)) {
    const Copies::LeafContent leaf = copies.content_of(index, bits, next, part_);
    if (leaf.parts > 1 && next > contents.from) break;
    contents.hashes.push_back(leaf.hash);
    looks += leaf.parts > 1 ? kLooksOfPart : leaf.keys + 1;
    ++next;
    parts = leaf.parts;
    if (parts > 1) break;
  }
  for (const NodeNumber node : nodes) around_.peers().send(node, contents);
  if (part_ + 1 < parts) {
    ++part_;
    return looks;
  }
  part_ = 0;
  if (next == uint32_t{1} << bits) {
    next_partition();
  } else {
    position_ = next << (kLeafBitsMax - bits);
  }
  return looks;
}

}  // namespace quoris::data
