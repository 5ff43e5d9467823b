#include "cluster/data/replica/replica_state_scanner.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "base/field_codec.h"
#include "cluster/data/replica/replica_store.h"
#include "persistence/time_marks.h"

namespace quoris::data {

void ReplicaStateScanner::on_commit_record(std::string_view key) {
  const std::optional<CommitPositions> record =
      decode_fields<CommitPositions>(key.substr(persistence::kCommitRecordPrefix.size()));
  if (!record) return;
  for (const Acknowledged& one : record->all) {
    if (raw(one.where.partition) >= committed_.size()) continue;
    committed_[raw(one.where.partition)] = {.synced = one.where.epoch, .count = one.count};
  }
}

void ReplicaStateScanner::on_batch(std::span<const store::Mutation> batch) {
  std::vector<uint16_t> has_state;
  std::vector<uint16_t> changed;
  const store::PartitionLayout layout(static_cast<PartitionCapacity>(replica_states_.size()));
  for (const store::Mutation& mutation : batch) {
    if (layout.is_replicated(mutation.db)) {
      const uint16_t of = raw(layout.partition_of(mutation.db));
      if (changed.empty() || changed.back() != of) changed.push_back(of);
      continue;
    }
    if (mutation.db != state_db_of(raw(layout.capacity()))) continue;
    if (persistence::is_commit_record(mutation)) on_commit_record(mutation.key);
    uint16_t partition = 0;
    const char* const end = mutation.key.data() + mutation.key.size();
    const auto [at, error] = std::from_chars(mutation.key.data(), end, partition);
    if (error != std::errc() || at != end || partition >= replica_states_.size()) continue;
    const std::optional<ReplicaState> state = decode_fields<ReplicaState>(mutation.value);
    if (!state || !is_valid(*state)) continue;
    replica_states_[partition] = *state;
    has_states_ = true;
    has_state.push_back(partition);
  }
  std::ranges::sort(changed);
  changed.erase(std::unique(changed.begin(), changed.end()), changed.end());
  for (const uint16_t partition : changed) {
    if (std::ranges::find(has_state, partition) == has_state.end())
      ++replica_states_[partition].position.count;
  }
}

}  // namespace quoris::data
