// Replicator: its status, for gossip, INFO and metrics.
#include <algorithm>
#include <map>

#include "cluster/data/replicator.h"

namespace quoris::data {

Replicator::Behind Replicator::behind() const {
  Behind status{.map = around_.map().version};
  for (const auto& partition : partitions_) {
    if (partition->is_behind()) ++status.partitions;
    const Leadership* primary = partition->primary_role();
    if (primary == nullptr) continue;
    const auto spare = static_cast<uint32_t>(primary->progress().spare_replicas());
    status.spare_replicas = std::min(spare, status.spare_replicas.value_or(spare));
    if (primary->takeover().is_held_by_damage()) status.has_damaged_replicas = true;
  }
  return status;
}

std::vector<Followers> Replicator::followers() const {
  std::map<NodeNumber, Followers> found;
  for (const auto& partition : partitions_) {
    if (!partition->is_led_here()) continue;
    const Progress& progress = partition->leadership().progress();
    const auto add = [&](NodeNumber node) {
      if (node == around_.self()) return;
      Followers& one = found[node];
      one.node = node;
      ++one.copies;
      one.lag += progress.lacking_at(node);
      if (peers().is_linked(node) && progress.has_in_line(node)) ++one.in_line;
    };
    const topology::Partition& entry = partition->entry();
    std::ranges::for_each(entry.replicas, add);
    for (const NodeNumber node : entry.future) {
      if (!topology::contains(entry.replicas, node)) add(node);
    }
  }
  std::vector<Followers> all;
  for (auto& [node, one] : found) {
    one.is_linked = peers().is_linked(node);
    one.is_full = relief_.is_full(node);
    const Peers::Peer* peer = peers().find(node);
    if (peer != nullptr && peer->pipe.untaken_bytes() > 0) {
      one.lag_bytes = peer->pipe.untaken_bytes();
      one.lag_us = peer->pipe.age_us(around_.now_us());
    }
    all.push_back(one);
  }
  return all;
}

Walks Replicator::walks() const {
  Walks walks{.waiting = around_.scheduler().queued()};
  for (const auto& partition : partitions_) {
    walks.given += partition->copy().giver().walks();
    walks.taken += partition->copy().is_walking() ? 1 : 0;
  }
  return walks;
}

size_t Replicator::memory() const {
  return backlog_bytes() + awaiting_ + removals_memory() + *around_.unanswered_bytes() +
         *around_.result_bytes() + admission_.memory() + peers().memory();
}

size_t Replicator::buffered_bytes() const {
  return *around_.unanswered_bytes() + peers().longest_queue_bytes();
}

}  // namespace quoris::data
