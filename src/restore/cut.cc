#include "restore/cut.h"

#include <algorithm>

#include "base/assert.h"

namespace quoris::restore {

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

// Returns the highest cut, up to `last`, at which the replica lacks none of its `commits`.
BatchId highest_cut(const ReplicaHistory& replica, const std::vector<BatchId>& commits,
                    BatchId last) {
  auto end = std::ranges::upper_bound(commits, last);
  while (end != commits.begin() && !has_batch(replica, *--end)) last = BatchId{raw(*end) - 1};
  return last;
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
  size_t entered = 0;
  for (size_t i = 0; i < directories.states.size(); ++i) {
    const data::ReplicaState& state = directories.states[i][kSequencer];
    has_successor = has_successor || directories.histories[i]->map_epoch > epoch;
    replicas = std::max(replicas, directories.histories[i]->map_replicas);
    if (state.completeness != data::Completeness::partial && state.position.synced == epoch) {
      ++entered;
    }
  }
  return !has_successor || 2 * entered > replicas;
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
    for (size_t i = 0; i < cut.sources.size(); ++i) {
      cut.last = highest_cut(replica_of(i), sequencer.commits[i], cut.last);
    }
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
  return cut;
}

}  // namespace quoris::restore
