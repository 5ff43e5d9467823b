#include "cluster/data/remote_eviction.h"

#include <algorithm>

#include "cluster/data/partition.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// The most bytes that a node asks to have evicted per round. A smaller limit takes longer to get
// below `maxmemory`. A larger one evicts too much when several nodes fill up at once.
constexpr uint64_t kRoundBytesMax = uint64_t{16} << 20;

bool has_replica(const topology::Partition& entry, NodeNumber node) {
  return topology::contains(entry.replicas, node) || topology::contains(entry.future, node);
}

}  // namespace

// --- this node is full ---------------------------------------------------------------------------

bool RemoteEviction::can_ask(NodeNumber node) const {
  return context_.peers().is_linked(node) && context_.peers().has_heard(node);
}

void RemoteEviction::note_excess(uint64_t bytes) {
  if (bytes == 0) {
    for (const auto& [node, round] : told_) {
      if (context_.map().find(node) != nullptr)
        context_.peers().send(node, EvictionRequest{.is_full = false});
    }
    told_.clear();
    awaited_.clear();
    own_share_ = 0;
    next_round_us_ = 0;
    return;
  }
  std::erase_if(awaited_, [this](NodeNumber node) { return !context_.peers().is_linked(node); });
  if (awaited_.empty() && context_.now_us() >= next_round_us_) begin_round(bytes);
}

void RemoteEviction::begin_round(uint64_t excess) {
  const NodeNumber self = context_.self();
  const std::vector<topology::Partition>& partitions = context_.map().partitions;
  std::map<NodeNumber, uint64_t> led;  // the bytes of this node's replicas, by their primary
  uint64_t all = 0;
  const auto count = static_cast<uint16_t>(partitions.size());
  for (uint16_t i = 0; i < count; ++i) {
    const NodeNumber primary = partitions[i].primary.node;
    if (!has_replica(partitions[i], self) || (primary != self && !can_ask(primary))) continue;
    const uint64_t bytes = context_.replica_store().memory(PartitionIndex{i});
    if (primary != self && !partitions_[i]->replica().applies_changes()) {
      // Don't count an out-of-sync replica: evictions don't reach it, and a resync may shrink it.
      excess -= std::min(excess, bytes);
      continue;
    }
    led[primary] += bytes;
    all += bytes;
  }
  ++round_;
  next_round_us_ = context_.now_us() + member::timing().eviction_interval_us;
  has_evicted_ = false;
  own_share_ = 0;
  if (excess == 0) return;
  // If the excess is larger than all data, as with huge client buffers, eviction cannot help.
  const bool is_in_vain = excess >= all;
  const uint64_t wanted = std::min(excess, kRoundBytesMax);
  for (const auto& [primary, bytes] : led) {
    const uint64_t share = all == 0 ? 0 : wanted * bytes / all;
    if (share == 0) continue;
    if (primary == self) {
      own_share_ = share;
      continue;
    }
    context_.peers().send(
        primary,
        EvictionRequest{.round = round_, .is_full = true, .bytes = is_in_vain ? 0 : share});
    told_[primary] = round_;
    awaited_.insert(primary);
  }
  if (awaited_.empty() || is_in_vain) own_share_ = kAll;
}

// Tells other nodes that this node is full and can't evict. Nodes asked in this round know that.
void RemoteEviction::announce_stuck() {
  constexpr uint64_t kNoRound = 0;
  for (const topology::Member& member : context_.map().members) {
    const NodeNumber node = member.number;
    if (node == context_.self() || !can_ask(node)) continue;
    const auto told = told_.find(node);
    if (told != told_.end() && (told->second == round_ || told->second == kNoRound)) continue;
    told_[node] = kNoRound;
    context_.peers().send(node, EvictionRequest{.round = kNoRound, .is_full = true, .bytes = 0});
  }
}

void RemoteEviction::on_eviction_reply(NodeNumber from, const EvictionReply& message) {
  if (message.round != round_ || awaited_.erase(from) == 0) return;
  if (!message.is_stuck) has_evicted_ = true;
  if (!awaited_.empty() || has_evicted_) return;
  // No other node can evict, so this node evicts what it may, like a standalone server.
  own_share_ = kAll;
  next_round_us_ = context_.now_us() + member::timing().eviction_idle_us;
}

// --- other nodes are full ------------------------------------------------------------------------

void RemoteEviction::on_eviction_request(NodeNumber from, const EvictionRequest& message) {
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

std::optional<NodeNumber> RemoteEviction::next_full() const {
  for (const auto& [number, node] : full_) {
    if (node.bytes > 0 && context_.peers().is_linked(number)) return number;
  }
  return std::nullopt;
}

bool RemoteEviction::is_replicated_at(NodeNumber node, PartitionIndex partition) const {
  const std::vector<topology::Partition>& partitions = context_.map().partitions;
  return raw(partition) < partitions.size() && has_replica(partitions[raw(partition)], node);
}

void RemoteEviction::note_stuck(NodeNumber node) {
  full_[node].bytes = 0;
  full_[node].is_stuck = true;
}

void RemoteEviction::answer() {
  for (auto& [number, node] : full_) {
    if (!node.is_asking || node.bytes > 0) continue;
    node.is_asking = false;
    context_.peers().send(number, EvictionReply{.round = node.round, .is_stuck = node.is_stuck});
  }
}

bool RemoteEviction::may_grow(PartitionIndex partition) const {
  return std::ranges::none_of(full_, [&](const auto& one) {
    return one.second.is_stuck && context_.peers().is_linked(one.first) &&
           is_replicated_at(one.first, partition);
  });
}

// --- both ----------------------------------------------------------------------------------------

void RemoteEviction::note_evicted(PartitionIndex partition, uint64_t bytes) {
  if (own_share_ != kAll) own_share_ -= std::min(own_share_, bytes);
  for (auto& [number, node] : full_) {
    if (!is_replicated_at(number, partition)) continue;
    node.bytes -= std::min(node.bytes, bytes);
    node.is_stuck = false;
  }
}

void RemoteEviction::on_restart(NodeNumber node) {
  told_.erase(node);
  awaited_.erase(node);
  full_.erase(node);
}

}  // namespace quoris::data
