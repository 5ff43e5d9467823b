#include "cluster/data/relief.h"

#include <algorithm>

#include "cluster/data/partition.h"

namespace quoris::data {

namespace {

// What is asked for in a round, of all nodes together. Less: a node is below its limit later. More:
// where several nodes get full at the same moment, more is evicted than is needed.
constexpr uint64_t kRoundBytesMax = uint64_t{16} << 20;

// Between two rounds. Longer: more grows meanwhile; shorter: more looks at all partitions.
constexpr uint64_t kBetweenRoundsUs = 1'000;

// After a round that gave nothing. Longer: a policy that allows more takes effect later.
constexpr uint64_t kRestUs = 100'000;

bool has_copy(const topology::Partition& entry, NodeNumber node) {
  return topology::contains(entry.replicas, node) || topology::contains(entry.future, node);
}

}  // namespace

// --- this node is full ---------------------------------------------------------------------------

bool Relief::can_ask(NodeNumber node) const {
  return around_.peers().is_linked(node) && around_.peers().has_heard(node);
}

void Relief::note_excess(uint64_t bytes) {
  if (bytes == 0) {
    for (const auto& [node, round] : told_) {
      if (around_.map().find(node) != nullptr) around_.peers().send(node, Full{.is_full = false});
    }
    told_.clear();
    awaited_.clear();
    own_share_ = 0;
    next_round_us_ = 0;
    return;
  }
  std::erase_if(awaited_, [this](NodeNumber node) { return !around_.peers().is_linked(node); });
  if (awaited_.empty() && around_.now_us() >= next_round_us_) begin_round(bytes);
}

void Relief::begin_round(uint64_t excess) {
  const NodeNumber self = around_.self();
  const std::vector<topology::Partition>& partitions = around_.map().partitions;
  std::map<NodeNumber, uint64_t> led;  // bytes here, by the primary
  uint64_t all = 0;
  const auto count = static_cast<uint16_t>(partitions.size());
  for (uint16_t i = 0; i < count; ++i) {
    const NodeNumber primary = partitions[i].primary.node;
    if (!has_copy(partitions[i], self) || (primary != self && !can_ask(primary))) continue;
    const uint64_t bytes = around_.copies().memory(PartitionIndex{i});
    if (primary != self && !partitions_[i]->copy().applies_changes()) {
      // Evictions would free nothing here, and the resync may free all of it.
      excess -= std::min(excess, bytes);
      continue;
    }
    led[primary] += bytes;
    all += bytes;
  }
  ++round_;
  next_round_us_ = around_.now_us() + kBetweenRoundsUs;
  has_eased_ = false;
  own_share_ = 0;
  if (excess == 0) return;
  // Clients' buffers or the program itself take more than the limit: it would cost all data.
  const bool is_in_vain = excess >= all;
  const uint64_t wanted = std::min(excess, kRoundBytesMax);
  for (const auto& [primary, bytes] : led) {
    const uint64_t share = all == 0 ? 0 : wanted * bytes / all;
    if (share == 0) continue;
    if (primary == self) {
      own_share_ = share;
      continue;
    }
    around_.peers().send(primary,
                         Full{.round = round_, .is_full = true, .bytes = is_in_vain ? 0 : share});
    told_[primary] = round_;
    awaited_.insert(primary);
  }
  if (awaited_.empty() || is_in_vain) own_share_ = kAll;
}

// Nodes that were asked to evict in this round know whether they can.
void Relief::tell_stuck() {
  constexpr uint64_t kNoRound = 0;
  for (const topology::Member& member : around_.map().members) {
    const NodeNumber node = member.number;
    if (node == around_.self() || !can_ask(node)) continue;
    const auto told = told_.find(node);
    if (told != told_.end() && (told->second == round_ || told->second == kNoRound)) continue;
    told_[node] = kNoRound;
    around_.peers().send(node, Full{.round = kNoRound, .is_full = true, .bytes = 0});
  }
}

void Relief::on_eased(NodeNumber from, const Eased& message) {
  if (message.round != round_ || awaited_.erase(from) == 0) return;
  if (!message.is_stuck) has_eased_ = true;
  if (!awaited_.empty() || has_eased_) return;
  // Nobody can help: this node does what it may, as if it were alone.
  own_share_ = kAll;
  next_round_us_ = around_.now_us() + kRestUs;
}

// --- others are ----------------------------------------------------------------------------------

void Relief::on_full(NodeNumber from, const Full& message) {
  if (!message.is_full) {
    full_.erase(from);
    return;
  }
  FullNode& node = full_[from];
  node.round = message.round;
  node.bytes = message.bytes;
  node.is_asking = true;
  if (message.bytes == 0) node.is_stuck = true;
}

std::optional<NodeNumber> Relief::next_full() const {
  for (const auto& [number, node] : full_) {
    if (node.bytes > 0 && around_.peers().is_linked(number)) return number;
  }
  return std::nullopt;
}

bool Relief::is_copied_at(NodeNumber node, PartitionIndex partition) const {
  const std::vector<topology::Partition>& partitions = around_.map().partitions;
  return raw(partition) < partitions.size() && has_copy(partitions[raw(partition)], node);
}

void Relief::note_stuck(NodeNumber node) {
  full_[node].bytes = 0;
  full_[node].is_stuck = true;
}

void Relief::answer() {
  for (auto& [number, node] : full_) {
    if (!node.is_asking || node.bytes > 0) continue;
    node.is_asking = false;
    around_.peers().send(number, Eased{.round = node.round, .is_stuck = node.is_stuck});
  }
}

bool Relief::may_grow(PartitionIndex partition) const {
  return std::ranges::none_of(full_, [&](const auto& one) {
    return one.second.is_stuck && around_.peers().is_linked(one.first) &&
           is_copied_at(one.first, partition);
  });
}

// --- both ----------------------------------------------------------------------------------------

void Relief::note_evicted(PartitionIndex partition, uint64_t bytes) {
  if (own_share_ != kAll) own_share_ -= std::min(own_share_, bytes);
  for (auto& [number, node] : full_) {
    if (!is_copied_at(number, partition)) continue;
    node.bytes -= std::min(node.bytes, bytes);
    node.is_stuck = false;
  }
}

void Relief::on_restart(NodeNumber node) {
  told_.erase(node);
  awaited_.erase(node);
  full_.erase(node);
}

}  // namespace quoris::data
