#include "cluster/data/replica/commit_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/partition.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/losses.h"
#include "persistence/time_marks.h"

namespace quoris::data {

namespace {

// A commit is in the log after this interval plus kCommitRecordTicks. Shorter: fewer of the last
// writes are unguarded. Longer: fewer messages and scans.
constexpr uint64_t kCommitAnnouncementUs = 50'000;

// A record waits for this many ticks, so for at least one full period, before it takes an fsync of
// its own.
constexpr uint64_t kCommitRecordTicks = 2;

// Returns the replica's change count at the end of `epoch`, or nothing if all replicas have been in
// sync since. A replica that catches up from the backlog skips the epochs without changes.
std::optional<uint64_t> count_after_epoch(const ReplicaState& state, Epoch epoch) {
  if (state.position.synced <= epoch) return state.position.count;
  std::optional<uint64_t> count;
  for (const PastEpoch& past : state.past) {
    if (past.epoch <= epoch) count = past.end;
  }
  return count;
}

}  // namespace

bool lacks_committed(const ReplicaState& source, const ReplicaState& own, Position mark) {
  if (own.completeness == Completeness::partial) return false;
  if (!QUORIS_PLANTED("restore: a mark counts beyond the log")) {
    if (mark.synced == own.position.synced) mark.count = std::min(mark.count, own.position.count);
    if (!own.passed(mark)) return false;
  }
  return count_after_epoch(source, mark.synced).value_or(mark.count) < mark.count;
}

void CommitGuard::restore(const std::vector<Position>& committed) {
  if (QUORIS_PLANTED("restore: a start forgets the commit positions")) return;
  std::copy_n(committed.begin(), std::min(committed.size(), committed_.size()), committed_.begin());
}

void CommitGuard::log_all() {
  if (QUORIS_PLANTED("restore: a snapshot drops the commit positions")) return;
  for (uint16_t i = 0; i < context_.partitions(); ++i) {
    if (committed_[i] != Position()) mark(PartitionIndex{i}, committed_[i]);
  }
}

void CommitGuard::mark(PartitionIndex index, Position committed) {
  committed_[raw(index)] = committed;
  unlogged_.add(index);
  if (!record_due_tick_) record_due_tick_ = ticks_ + kCommitRecordTicks;
}

std::string CommitGuard::take_record(bool is_turn_logged) {
  if (!record_due_tick_) [[likely]]
    return {};
  const bool is_due =
      ticks_ >= *record_due_tick_ && !QUORIS_PLANTED("restore: an idle node logs no commit");
  if (!is_turn_logged && !is_due) return {};
  record_due_tick_.reset();
  CommitPositions record;
  unlogged_.take([&](PartitionIndex index) {
    const Position& position = committed_[raw(index)];
    record.all.push_back(
        {.where = {.partition = index, .epoch = position.synced}, .count = position.count});
  });
  return std::string(persistence::kCommitRecordPrefix) + encode_fields(record);
}

void CommitGuard::tick() {
  if (++ticks_ % std::max<uint64_t>(member::ticks_in(kCommitAnnouncementUs), 1) != 0) return;
  announced_.resize(partitions_.size());
  std::map<NodeNumber, CommitPositions> messages;
  for (uint16_t i = 0; i < context_.partitions(); ++i) {
    const Partition& partition = *partitions_[i];
    if (!partition.is_led_here()) continue;
    const Progress& progress = partition.leadership().progress();
    const Position position{.synced = partition.entry().epoch, .count = progress.committed()};
    if (position.count == 0) continue;
    const Acknowledged committed{
        .where = {.partition = PartitionIndex{i}, .epoch = position.synced},
        .count = position.count};
    std::vector<NodeNumber>& receivers = announced_[i].receivers;
    if (std::exchange(announced_[i].position, position) != position) {
      mark(PartitionIndex{i}, position);
      receivers.clear();
    }
    for (const NodeNumber node : partition.entry().replicas) {
      if (node == context_.self() || std::ranges::count(receivers, node) > 0) continue;
      if (!progress.has_in_sync(node) || !context_.peers().is_linked(node)) continue;
      receivers.push_back(node);
      messages[node].all.push_back(committed);
    }
  }
  if (QUORIS_PLANTED("restore: only primaries know what is committed")) return;
  for (const auto& [node, message] : messages) context_.peers().send(node, message);
}

bool CommitGuard::on_positions(const CommitPositions& message) {
  for (const Acknowledged& committed : message.all) {
    if (raw(committed.where.partition) >= partitions_.size()) return false;
    const Replica& replica = partitions_[raw(committed.where.partition)]->replica();
    if (replica.state().position.synced != committed.where.epoch) continue;
    mark(committed.where.partition, {.synced = committed.where.epoch, .count = committed.count});
  }
  return true;
}

bool CommitGuard::admits(const InSync& message) {
  if (has_diverged_) return false;
  const PartitionIndex index = message.where.partition;
  Partition& partition = *partitions_[raw(index)];
  const Position committed = committed_[raw(index)];
  if (!partition.replica().awaits(message.where.epoch, message.request)) return true;
  const bool is_lacking = lacks_committed(message.state, partition.replica().state(), committed);
  partition.replica().note_loses_committed(is_lacking);
  // A quarantine needs a data directory.
  if (!is_lacking || context_.parts().disk == nullptr || !context_.parts().report_divergence)
    return true;
  // A takeover hears only the present replicas.
  const bool is_explained = !topology::contains(partition.entry().replicas, context_.self()) ||
                            !topology::can_record_losses(context_.map()) ||
                            topology::last_loss_epoch(context_.map(), index) > committed.synced;
  if (is_explained && !QUORIS_PLANTED("restore: a recorded loss explains nothing")) return true;
  has_diverged_ = true;
  context_.parts().report_divergence(
      fmt::format("the other replicas of partition {} lack writes that were committed up to offset "
                  "{} in epoch {}",
                  raw(index), committed.count, raw(committed.synced)));
  return false;
}

}  // namespace quoris::data
