#include "cluster/data/resync/resync_scheduler.h"

#include <algorithm>
#include <utility>

#include "cluster/data/partition.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// The most concurrent resyncs to one node. More would only compete for the same link.
constexpr size_t kResyncsPerNodeMax = 4;

// While clients are active, resyncs use only 1/kSlicesOfTurn of their budget at a time and then
// pause. The pause grows with the number of commands in the last tick.
constexpr size_t kSlicesOfTurn = 4;

}  // namespace

bool ResyncScheduler::may_begin_resync(NodeNumber to) {
  std::set<PartitionIndex>& begun = targets_[to].begun;
  std::erase_if(begun, [&](PartitionIndex index) {
    return !partitions_[raw(index)]->replica().resync_sender().resyncs_with(to);
  });
  return peers_.has_room(to) && begun.size() < kResyncsPerNodeMax;
}

void ResyncScheduler::queue_resync(PartitionIndex partition, NodeNumber to) {
  std::deque<PartitionIndex>& queued = targets_[to].queued;
  if (std::ranges::find(queued, partition) == queued.end()) queued.push_back(partition);
}

void ResyncScheduler::begin_queued() {
  for (auto& [node, target] : targets_) {
    while (!target.queued.empty() && may_begin_resync(node)) {
      const PartitionIndex next = target.queued.front();
      target.queued.pop_front();
      partitions_[raw(next)]->replica().resync_sender().begin_requested_resync(node);
    }
  }
}

size_t ResyncScheduler::queued() const {
  size_t count = 0;
  for (const auto& [node, target] : targets_) count += target.queued.size();
  return count;
}

void ResyncScheduler::note_work(PartitionIndex partition) {
  has_work_ = true;
  if (is_working_[raw(partition)]) return;
  is_working_[raw(partition)] = true;
  working_.push_back(partition);
}

size_t ResyncScheduler::slice_bytes() const {
  const size_t bytes = parts_.resyncs.bytes_at_once;
  return pause_us_ == 0 ? bytes : std::max<size_t>(bytes / kSlicesOfTurn, 1);
}

size_t ResyncScheduler::slice_lookups() const {
  return std::max<size_t>(parts_.resyncs.lookups_per_turn / kSlicesOfTurn, 1);
}

// The pause is proportional to the work done, up to four times the usual pause.
void ResyncScheduler::note_resync_work(size_t lookups) {
  if (pause_us_ == 0) return;
  const size_t slice = slice_lookups();
  lookups_left_ -= std::min(lookups_left_, lookups);
  const uint64_t pause_us = pause_us_ * std::min(lookups, 4 * slice) / slice;
  next_slice_us_ = std::max(next_slice_us_, parts_.now_us()) + pause_us;
}

void ResyncScheduler::tick() {
  pause_us_ = std::min(std::exchange(commands_, 0) * member::timing().resync_pause_per_command_us,
                       member::timing().resync_pause_max_us);
}

void ResyncScheduler::run(PartitionSet& advanced) {
  has_work_ = false;
  if (working_.empty()) return;
  if (pause_us_ != 0) lookups_left_ = parts_.now_us() >= next_slice_us_ ? slice_lookups() : 0;
  size_t done = 0;
  size_t idle = 0;
  while (idle < working_.size()) {
    if (done >= parts_.resyncs.lookups_per_turn) {
      has_work_ = true;
      return;
    }
    const PartitionIndex index = working_.front();
    working_.pop_front();
    Partition& partition = *partitions_[raw(index)];
    const size_t step = partition.work();
    done += step;
    if (step > 0) advanced.add(index);
    if (partition.replica().has_work()) {
      working_.push_back(index);
      idle = step > 0 ? 0 : idle + 1;
    } else {
      is_working_[raw(index)] = false;
    }
  }
}

}  // namespace quoris::data
