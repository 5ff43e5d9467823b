#include "cluster/data/replica/log_progress.h"

#include "cluster/data/partition.h"

namespace quoris::data {

void LogProgress::end_turn(PartitionSet& advanced) {
  if (!states_.fresh.empty()) journal_.request_sync();
  advance(changes_, journal_.acknowledged(), advanced);
  advance(states_, journal_.synced(), advanced);
}

void LogProgress::advance(Queue& queue, uint64_t durable, PartitionSet& advanced) {
  const auto report = [&](const Written& written) {
    partitions_[raw(written.partition)]->on_logged(written.generation, written.count,
                                                   &queue == &states_);
    advanced.add(written.partition);
  };
  while (!queue.waiting.empty() && queue.waiting.front().log_end <= durable) {
    report(queue.waiting.front());
    queue.waiting.pop_front();
  }
  const uint64_t log_end = journal_.appended();
  for (Written& written : queue.fresh) {
    written.log_end = log_end;
    if (log_end <= durable) {
      report(written);
    } else {
      queue.waiting.push_back(written);
    }
  }
  queue.fresh.clear();
}

}  // namespace quoris::data
