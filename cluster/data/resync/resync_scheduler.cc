#include "cluster/data/resync/resync_scheduler.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/data/partition.h"

namespace quoris::data {

namespace {

// The most concurrent resyncs to one node. More would only compete for the same link.
constexpr size_t kResyncsPerNodeMax = 4;

// A request may wait for a whole slice, so slices are this much smaller if there are clients.
constexpr size_t kClientSliceDivisor = 4;
constexpr uint8_t kClientTicks = 2;

// One turn without a command doesn't show that the node is idle: it may have sent replies.
constexpr uint8_t kTurnsUntilIdle = 2;

// Resyncs earn this share of the CPU time of all other work. Writing their messages to the socket
// counts as other work, and brings them to about a quarter of the total.
constexpr int64_t kResyncCreditPercent = 16;

// The most that credit adds to a turn. Lower limits reduce the share between very long turns.
constexpr int64_t kResyncCreditMaxNs = 4'000'000;
constexpr size_t kCreditedSlicesMax = 16;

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
  return client_ticks_ == 0 ? bytes : std::max<size_t>(bytes / kClientSliceDivisor, 1);
}

bool ResyncScheduler::request_slice() {
  if (busy_turns_ == 0 || credit_ns_ > 0 ||
      QUORIS_PLANTED("data: a resync never yields to clients"))
    return true;
  if (!QUORIS_PLANTED("data: a resync leaves idle time unused")) has_work_ = true;
  return false;
}

void ResyncScheduler::tick() {
  if (client_ticks_ > 0) --client_ticks_;
}

void ResyncScheduler::track_clients() {
  if (std::exchange(has_command_, false)) {
    busy_turns_ = kTurnsUntilIdle;
    client_ticks_ = kClientTicks;
  } else if (busy_turns_ > 0) {
    --busy_turns_;
  }
}

int64_t ResyncScheduler::take_cpu_ns() {
  const uint64_t now_ns = parts_.cpu_ns();
  return static_cast<int64_t>(now_ns - std::exchange(cpu_ns_, now_ns).value_or(now_ns));
}

void ResyncScheduler::run(PartitionSet& advanced) {
  has_work_ = false;
  track_clients();
  if (working_.empty() || busy_turns_ == 0) {
    credit_ns_ = 0;
    cpu_ns_.reset();
  } else {
    credit_ns_ = std::clamp(credit_ns_ + take_cpu_ns() * kResyncCreditPercent / 100,
                            -kResyncCreditMaxNs, kResyncCreditMaxNs);
  }
  run_slices(advanced);
}

void ResyncScheduler::run_slices(PartitionSet& advanced) {
  size_t done = 0;
  size_t idle = 0;
  while (idle < working_.size()) {
    if (done >= parts_.resyncs.lookups_per_turn * (credit_ns_ > 0 ? kCreditedSlicesMax : 1)) {
      has_work_ = true;
      return;
    }
    const PartitionIndex index = working_.front();
    working_.pop_front();
    Partition& partition = *partitions_[raw(index)];
    const size_t step = partition.work();
    done += step;
    if (step > 0) advanced.add(index);
    if (step > 0 && busy_turns_ > 0) credit_ns_ -= take_cpu_ns();
    if (partition.replica().has_work()) {
      working_.push_back(index);
      idle = step > 0 ? 0 : idle + 1;
    } else {
      is_working_[raw(index)] = false;
    }
  }
}

}  // namespace quoris::data
