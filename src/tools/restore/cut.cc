#include "tools/restore/cut.h"

#include <algorithm>
#include <set>

#include "base/assert.h"

namespace quoris::tools::restore {

namespace {

using ReplicaHistory = TransactionHistory::Replica;

constexpr size_t kSequencer = raw(data::kSequencerPartition);

const TransactionHistory& chosen_history(const Directories& directories, const Choice& choice,
                                         size_t partition) {
  const std::optional<size_t> source = choice.sources[partition];
  QUORIS_ASSERT(source.has_value());
  return *directories.histories[*source];
}

bool has_batch(const ReplicaHistory& replica, BatchId batch) {
  return batch <= replica.floor || batch == replica.prepared ||
         std::ranges::binary_search(replica.applied, batch);
}

// Returns true if a directory with a usable replica of the partition satisfies `holds`.
template <class Predicate>
bool any_replica(const Directories& directories, size_t partition, const Predicate& holds) {
  for (size_t i = 0; i < directories.states.size(); ++i) {
    const bool is_usable =
        directories.states[i][partition].completeness != data::Completeness::partial;
    if (is_usable && holds(i, *directories.histories[i])) return true;
  }
  return false;
}

// The newest commit record may never have reached a quorum. A batch that was applied has.
bool is_surely_committed(const Directories& directories, const TransactionHistory& sequencer,
                         BatchId batch) {
  const auto has_applied = [batch](const ReplicaHistory& replica) {
    return replica.floor == batch || std::ranges::binary_search(replica.applied, batch);
  };
  return batch < sequencer.newest_commit ||
         std::ranges::any_of(directories.histories, [&](const TransactionHistory* history) {
           return std::ranges::any_of(history->replicas, has_applied);
         });
}

// Returns true if the partition went on without the batch, so that no later copy would have it.
//
// Versions are compared only where the protocol orders them, so wrong clocks don't matter. A
// primary sends its newest version ahead of its vote. So whatever it has logged before a prepare
// record has a lower version than the commit record. That holds for the partition's changes and for
// the primary's own state records, but not for another replica's, and not for a deposed primary's.
// REQUIRES: the newest replica of the partition lacks the batch.
bool has_lost(const Directories& directories, const TransactionHistory& sequencer, size_t partition,
              BatchId batch) {
  if (!directories.late_prepares.empty()) {
    return std::ranges::count(directories.late_prepares[partition], batch) == 0 &&
           is_surely_committed(directories, sequencer, batch);
  }
  const std::optional<store::Version> committed = sequencer.committed_by(batch);
  const auto is_later = [&](size_t index, const TransactionHistory& history) {
    const ReplicaHistory& replica = history.replicas[partition];
    const Epoch epoch = directories.states[index][partition].position.synced;
    const Epoch sequencer_knew = sequencer.map[partition].epoch;
    if (replica.newest() > batch || epoch > sequencer_knew) return true;
    if (!committed || epoch != sequencer_knew) return false;
    const topology::Partition& entry = history.map[partition];
    const bool is_primary = entry.primary.node == history.member && epoch == entry.epoch;
    return replica.changed_at > *committed || (is_primary && replica.logged_at > *committed);
  };
  return any_replica(directories, partition, is_later) &&
         is_surely_committed(directories, sequencer, batch);
}

// Lowers the cut until the replica lacks none of its commits, except those that it has lost.
void lower_cut(const Directories& directories, const Choice& choice, size_t partition, Cut& cut) {
  const TransactionHistory& sequencer = chosen_history(directories, choice, kSequencer);
  const ReplicaHistory& replica =
      chosen_history(directories, choice, partition).replicas[partition];
  const std::vector<BatchId>& commits = sequencer.commits[partition];
  auto end = std::ranges::upper_bound(commits, cut.last);
  while (end != commits.begin() && !has_batch(replica, *--end)) {
    if (has_lost(directories, sequencer, partition, *end)) {
      ++cut.with_losses;
      return;
    }
    cut.last = BatchId{raw(*end) - 1};
  }
}

int64_t discarded_ms(const Directories& directories, BatchId last) {
  store::Version first_end{std::numeric_limits<uint64_t>::max()};
  store::Version cut_at = first_end;
  for (const TransactionHistory* history : directories.histories) {
    first_end = std::min(first_end, history->logged_until);
    cut_at = std::min(cut_at, history->committed_by(BatchId{raw(last) + 1}).value_or(cut_at));
  }
  return std::max<int64_t>(0, store::version_ms(first_end) - store::version_ms(cut_at));
}

// All replicas that have gone past the cut roll back to the same position.
std::optional<size_t> source_to_roll_back(const Directories& directories, size_t partition,
                                          BatchId last) {
  std::optional<size_t> source;
  any_replica(directories, partition, [&](size_t index, const TransactionHistory& history) {
    const ReplicaHistory& replica = history.replicas[partition];
    if (replica.floor <= last && last < replica.newest()) source = index;
    return source.has_value();
  });
  return source;
}

// Returns true if no batch from before this epoch of the sequencer's partition can have committed
// since. An epoch that has not reached a quorum may be followed by one that has an older stream.
bool is_final(const Directories& directories, Epoch epoch) {
  bool has_successor = false;
  size_t replicas = 0;
  std::set<NodeNumber> entered;  // several directories may be copies of one member
  for (size_t i = 0; i < directories.states.size(); ++i) {
    const data::ReplicaState& state = directories.states[i][kSequencer];
    const TransactionHistory& history = *directories.histories[i];
    has_successor = has_successor || history.map[kSequencer].epoch > epoch;
    replicas = std::max(replicas, history.map[kSequencer].replicas.size());
    if (state.completeness != data::Completeness::partial && state.position.synced == epoch) {
      entered.insert(history.member);
    }
  }
  return !has_successor || 2 * entered.size() > replicas;
}

}  // namespace

Cut newest_cut(const Directories& directories, const Choice& choice) {
  Cut cut{.sources = choice.sources, .applies_prepared = std::vector<bool>(choice.sources.size())};
  if (!choice.sources[kSequencer]) return cut;
  const auto& commits = chosen_history(directories, choice, kSequencer).commits;
  for (size_t i = 0; i < choice.sources.size(); ++i) {
    if (!choice.sources[i]) continue;
    const BatchId prepared = chosen_history(directories, choice, i).replicas[i].prepared;
    cut.applies_prepared[i] = std::ranges::binary_search(commits[i], prepared);
  }
  return cut;
}

std::optional<Cut> consistent_cut(const Directories& directories, const Choice& choice) {
  const TransactionHistory& sequencer = chosen_history(directories, choice, kSequencer);
  const auto replica_of = [&](size_t partition) -> const ReplicaHistory& {
    return chosen_history(directories, choice, partition).replicas[partition];
  };
  Cut cut = newest_cut(directories, choice);
  // A partition that has applied a batch of an earlier epoch, whose commit record a power cut took,
  // must not lose all its later writes for that.
  const Epoch epoch =
      directories.states[cut.sources[kSequencer].value_or(0)][kSequencer].position.synced;
  cut.last = sequencer.newest_commit;
  if (is_final(directories, epoch)) cut.last = std::max(cut.last, data::batch_id(epoch, 0));
  for (BatchId before = kAllBatches; before != cut.last;) {
    before = cut.last;
    cut.with_losses = 0;
    for (size_t i = 0; i < cut.sources.size(); ++i) lower_cut(directories, choice, i, cut);
    if (cut.last < sequencer.commits_from) return std::nullopt;
  }
  const auto is_recent = [&](size_t /*index*/, const TransactionHistory& history) {
    return history.newest_seen >= sequencer.commits_from;
  };
  for (size_t i = 0; i < cut.sources.size(); ++i) {
    if (replica_of(i).prepared > cut.last) cut.applies_prepared[i] = false;
    if (!any_replica(directories, i, is_recent)) ++cut.unverified;
    if (replica_of(i).newest() <= cut.last) continue;
    cut.sources[i] = source_to_roll_back(directories, i, cut.last);
    if (!cut.sources[i]) return std::nullopt;
    ++cut.rolled_back;
  }
  if (cut.rolled_back > 0) cut.discarded_ms = discarded_ms(directories, cut.last);
  return cut;
}

}  // namespace quoris::tools::restore
