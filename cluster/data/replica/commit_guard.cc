#include "cluster/data/replica/commit_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/planted.h"
#include "cluster/data/partition.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/losses.h"
#include "persistence/paths.h"

namespace quoris::data {

namespace {

// Shorter: fewer of the last writes are unguarded. Longer: fewer messages and scans.
constexpr uint64_t kCommitMarkIntervalUs = 100'000;

// Returns the replica's change count at the end of `epoch`, or nothing if that is too long ago. A
// replica that catches up from the backlog skips the epochs without changes.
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

void CommitGuard::open() {
  const ReplicatorParts& parts = context_.parts();
  if (parts.disk == nullptr || !parts.report_divergence) return;
  const Status opened = marks_.open(
      *parts.disk, persistence::join(parts.directory, persistence::kPartitionCommitsName),
      context_.capacity(), context_.map().id);
  if (opened) return;
  context_.log(
      fmt::format("cannot keep marks of the committed writes: {}. Until it restarts, this node may "
                  "not notice that other nodes run on restored volumes. Check the disk",
                  opened.error().message));
}

void CommitGuard::mark(const Acknowledged& committed) {
  marks_.store(raw(committed.where.partition),
               {.epoch = raw(committed.where.epoch), .index = committed.count});
}

void CommitGuard::tick() {
  if (++ticks_ % member::ticks_in(kCommitMarkIntervalUs) != 0) return;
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
      mark(committed);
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
    if (replica.state().position.synced == committed.where.epoch) mark(committed);
  }
  return true;
}

bool CommitGuard::admits(const InSync& message) {
  if (has_diverged_) return false;
  const PartitionIndex index = message.where.partition;
  const Partition& partition = *partitions_[raw(index)];
  const persistence::CommitMarks::Mark stored = marks_.load(raw(index));
  const Position committed{.synced = Epoch{stored.epoch}, .count = stored.index};
  if (!partition.replica().awaits(message.where.epoch, message.request) ||
      !lacks_committed(message.state, partition.replica().state(), committed)) {
    return true;
  }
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
