#include "cluster/data/resync/scrub.h"

#include <algorithm>
#include <utility>

#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// The scrub's budget per tick, in key lookups of about 0.2 us each. Every replica does the same
// work. A larger budget finds corruption sooner, but leaves less time for clients.
constexpr size_t kLookupsPerTick = 100;

// The cost of one part of a large value, in key lookups.
constexpr size_t kLookupsPerPart = 200;

// Longer: a refilled replica becomes a witness later. Shorter: more scans of all partitions.
constexpr uint64_t kCopySearchUs = 100'000;

}  // namespace

void Scrub::next_partition() {
  Partition& partition = *partitions_[partition_];
  if (std::exchange(whole_in_, std::nullopt)) partition.leadership().verification().end_pass();
  is_running_ = ++partition_ < partitions_.size();
  position_ = 0;
  part_ = 0;
}

void Scrub::look_for_copies() {
  if (++ticks_ % member::ticks_in(kCopySearchUs) != 0) return;
  is_verification_due_ = false;
  for (const auto& partition : partitions_) {
    if (partition->primary_role() == nullptr) {
      partition->replica().request_verification(partition->entry().primary.node);
    } else if (partition->is_led_here() && partition->leadership().verification().is_due()) {
      is_verification_due_ = true;
    }
  }
}

bool Scrub::begin_pass(uint64_t every_us) {
  if (every_us != 0 && began_us_ == 0) began_us_ = context_.now_us();
  is_periodic_ = every_us != 0 && context_.now_us() >= began_us_ + every_us;
  if (is_periodic_) began_us_ = context_.now_us();
  partition_ = 0;
  is_running_ = std::exchange(is_verification_due_, false) || is_periodic_;
  return is_running_;
}

void Scrub::go_on(uint64_t every_us) {
  if (every_us == 0) is_periodic_ = false;
  if (!is_running_ && !begin_pass(every_us)) return;
  if (debt_ >= kLookupsPerTick) {
    debt_ -= kLookupsPerTick;
    return;
  }
  size_t lookups = debt_;
  while (lookups < kLookupsPerTick && is_running_) {
    lookups += read_some(PartitionIndex{static_cast<uint16_t>(partition_)});
  }
  debt_ = lookups - std::min(lookups, kLookupsPerTick);
}

std::vector<NodeNumber> Scrub::receivers(Partition& partition) {
  const bool is_first = position_ == 0 && part_ == 0;
  const std::optional<Epoch> whole_in = std::exchange(whole_in_, std::nullopt);
  if (!partition.is_led_here()) return {};
  const Verification& verification = partition.leadership().verification();
  if (!is_periodic_ && !(is_first ? verification.is_due() : whole_in.has_value())) return {};
  std::vector<NodeNumber> nodes = partition.leadership().progress().in_sync_replicas();
  std::erase_if(nodes, [this](NodeNumber node) { return !context_.peers().has_heard(node); });
  const Epoch epoch = partition.entry().epoch;
  const auto receives = [&nodes](NodeNumber node) { return topology::contains(nodes, node); };
  if ((is_first || whole_in == epoch) && std::ranges::all_of(verification.others(), receives)) {
    whole_in_ = epoch;
  }
  return nodes;
}

size_t Scrub::read_some(PartitionIndex index) {
  Partition& partition = *partitions_[raw(index)];
  const std::vector<NodeNumber> nodes = receivers(partition);
  ReplicaStore& replica_store = context_.replica_store();
  if (nodes.empty() || replica_store.is_empty(index)) {
    next_partition();
    return 1;
  }
  const unsigned bits =
      leaf_bits_for(replica_store.size(index), context_.resync_sizes().keys_of_leaf);
  ScrubHashes contents{.where = {.partition = index, .epoch = partition.entry().epoch},
                       .count = partition.replica().state().position.count,
                       .bits = static_cast<uint8_t>(bits),
                       .from = position_ >> (kLeafBitsMax - bits),
                       .part = part_,
                       .hashes = {}};
  size_t lookups = 1;
  size_t parts = 1;
  uint32_t next = contents.from;
  // A leaf with a large value gets messages of its own, one for each part.
  while (lookups < kLookupsPerTick && next < uint32_t{1} << bits &&
         (part_ == 0 || next == contents.from)) {
    const ReplicaStore::LeafContent leaf = replica_store.content_of(index, bits, next, part_);
    if (leaf.parts > 1 && next > contents.from) break;
    contents.hashes.push_back(leaf.hash);
    lookups += leaf.parts > 1 ? kLookupsPerPart : leaf.keys + 1;
    ++next;
    parts = leaf.parts;
    if (parts > 1) break;
  }
  for (const NodeNumber node : nodes) context_.peers().send(node, contents);
  if (part_ + 1 < parts) {
    ++part_;
    return lookups;
  }
  part_ = 0;
  if (next == uint32_t{1} << bits) {
    next_partition();
  } else {
    position_ = next << (kLeafBitsMax - bits);
  }
  return lookups;
}

}  // namespace quoris::data
