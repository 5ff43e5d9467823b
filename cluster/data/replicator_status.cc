// Replicator: its status, for gossip, INFO and metrics.
#include <algorithm>
#include <map>

#include "cluster/data/replicator.h"

namespace quoris::data {

Replicator::Behind Replicator::behind() const {
  Behind status{.map = context_.map().version};
  for (const auto& partition : partitions_) {
    if (partition->is_behind()) ++status.partitions;
    const Leadership* primary = partition->primary_role();
    if (partition->entry().primary.node == context_.self() &&
        (primary == nullptr || !primary->is_serving() ||
         !primary->progress().has_available_majority())) {
      status.has_majorities = false;
    }
    if (primary == nullptr) continue;
    const auto spare = static_cast<uint32_t>(primary->progress().spare_replicas());
    status.spare_replicas = std::min(spare, status.spare_replicas.value_or(spare));
    if (primary->takeover().is_held_by_damage()) status.has_damaged_replicas = true;
    if (primary->has_tie()) status.has_tie = true;
  }
  return status;
}

std::vector<PeerProgress> Replicator::peer_progress() const {
  std::map<NodeNumber, PeerProgress> found;
  for (const auto& partition : partitions_) {
    if (!partition->is_led_here()) continue;
    const Progress& progress = partition->leadership().progress();
    const auto add = [&](NodeNumber node) {
      if (node == context_.self()) return;
      PeerProgress& one = found[node];
      one.node = node;
      ++one.replicas;
      one.lag += progress.lacking_at(node);
      if (peers().is_linked(node) && progress.has_in_sync(node)) ++one.in_sync;
    };
    const topology::Partition& entry = partition->entry();
    std::ranges::for_each(entry.replicas, add);
    for (const NodeNumber node : entry.future) {
      if (!topology::contains(entry.replicas, node)) add(node);
    }
  }
  std::vector<PeerProgress> all;
  for (auto& [node, one] : found) {
    one.is_linked = peers().is_linked(node);
    one.is_full = remote_eviction_.is_full(node);
    const Peers::Peer* peer = peers().find(node);
    if (peer != nullptr && peer->pipe.untaken_bytes() > 0) {
      one.lag_bytes = peer->pipe.untaken_bytes();
      one.lag_us = peer->pipe.age_us(context_.now_us());
    }
    all.push_back(one);
  }
  return all;
}

ResyncCounts Replicator::resync_counts() const {
  ResyncCounts resyncs{.waiting = context_.scheduler().queued()};
  for (const auto& partition : partitions_) {
    resyncs.outgoing += partition->replica().resync_sender().resync_count();
    resyncs.incoming += partition->replica().is_resyncing() ? 1 : 0;
  }
  return resyncs;
}

member::TransactionStats Replicator::transaction_stats() const {
  member::TransactionStats stats = context_.transaction_stats();
  stats.queued = sequencer_.queued();
  stats.pinned_partitions = topology::valid_pins(context_.map()).size();
  stats.commit_records = sequencer_.commit_records();
  for (uint16_t i = 0; i < count(); ++i) {
    if (context_.records().summary(PartitionIndex{i}).is_prepared) ++stats.prepare_records;
    const PartitionLocks* const locks = partitions_[i]->locks();
    if (locks == nullptr) continue;
    stats.locked_keys += locks->keys().size() + (locks->is_whole() ? 1 : 0);
    const uint64_t age_seconds = locks->prepared_for_us(context_.now_us()) / 1'000'000;
    stats.prepare_age_seconds = std::max(stats.prepare_age_seconds, age_seconds);
  }
  return stats;
}

void Replicator::report_tables(TableSizes& tables) const {
  size_t queued = 0;
  for (const auto& partition : partitions_) {
    if (!partition->is_led_here()) continue;
    queued += partition->leadership().queue().size();
    tables.add("refused_connections", partition->leadership().queue().limit().size());
  }
  tables.add("queued_requests", queued);
  tables.add("deferred_request_bytes", admission_.memory());
  tables.add("unanswered_bytes", *context_.unanswered_bytes());
  // Nodes read a journal even without clients, so their last replies are always kept.
  constexpr size_t kJournalResultBytes = 8'192;
  const bool has_journal = context_.map().has(topology::kJournalSetting);
  tables.add("result_bytes", *context_.result_bytes(),
             has_journal ? kJournalResultBytes * context_.map().members.size() : 0);
  // The journal's reads, its status requests and the merge of the spools each use one.
  if (has_journal) tables.add("ordered_connections", 0, 3);
  tables.add("peer_queue_bytes", peers().longest_queue_bytes(),
             has_journal ? kJournalResultBytes : 0);
  const ResyncCounts resyncs = resync_counts();
  tables.add("resyncs", resyncs.outgoing + resyncs.waiting + resyncs.incoming);
  const member::TransactionStats transactions = transaction_stats();
  tables.add("staging_bytes", staging_memory());
  tables.add("transaction_locks", transactions.locked_keys);
  tables.add("transaction_records", transactions.prepare_records + transactions.commit_records);
  tables.add("recent_writers", context_.commit_delay().connections());
  batched_reads_.report_tables(tables);
  coordinator_.report_tables(tables);
  hint_delivery_.report_tables(tables);
  invalidations_.report_tables(tables);
  order_.report_tables(tables);
  sequencer_.report_tables(tables);
}

member::MemoryUse Replicator::memory_use() const {
  return {.backlog = backlog_bytes(),
          .peer_buffers = peers().memory(),
          .tombstones = tombstones_memory(),
          .results = *context_.result_bytes(),
          .results_limit = context_.result_limits().node_bytes,
          .staging = staging_memory()};
}

size_t Replicator::memory() const {
  return backlog_bytes() + staging_memory() + tombstones_memory() + *context_.unanswered_bytes() +
         *context_.result_bytes() + admission_.memory() + sequencer_.memory() + peers().memory();
}

size_t Replicator::buffered_bytes() const {
  return *context_.unanswered_bytes() + peers().longest_queue_bytes();
}

}  // namespace quoris::data
