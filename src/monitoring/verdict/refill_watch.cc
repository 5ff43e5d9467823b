#include "monitoring/verdict/refill_watch.h"

#include <fmt/format.h>

#include <cmath>
#include <utility>

#include "base/conditions/table.h"
#include "cluster/member/member.h"
#include "routing/shared_data.h"
#include "view/move_watch.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

constexpr uint64_t kRefillIdleCheckMs = 1'000;
constexpr uint64_t kRefillSampleMs = 200;
constexpr uint64_t kRefillRateWindowMs = 10'000;
constexpr uint64_t kRefillLogIntervalMs = 10'000;

// A shorter refill is not reported.
constexpr uint64_t kRefillReportedAfterMs = 2'000;
// Rebalancing pauses between its batches of moves, but not for this long.
constexpr uint64_t kRefillGapMaxMs = 3'000;

// A greater loss of progress means that a resync has started again.
constexpr double kRefillSetbackMax = 0.1;

// Also counts the replicas that rebalancing has yet to assign to this node.
double refilled_share(NodeView& node) {
  const member::Replication& replication = node.shared_data->replication();
  const NodeNumber self = node.runtime.cluster()->number();
  const auto is_held = [self](const topology::Partition& entry) {
    return topology::contains(entry.replicas, self) || topology::contains(entry.future, self);
  };
  double wanted = 0;
  double received = 0;
  for (uint16_t i = 0; i < node.shared_data->partitions(); ++i) {
    const member::LocalReplica replica = replication.replica(PartitionIndex{i});
    if (!is_held(replica.entry)) continue;
    ++wanted;
    received += replica.received_share;
  }
  const topology::ClusterMap& map = node.runtime.cluster()->map();
  for (const topology::PlaceStep& move : node.moves->plan().moves) {
    if (topology::contains(move.replicas, self) && !is_held(map.partitions[raw(move.partition)]))
      ++wanted;
  }
  return wanted > 0 ? received / wanted : 1;
}

}  // namespace

void RefillEstimate::add(uint64_t now_ms, double share) {
  if (!samples_.empty() && share < samples_.back().share - kRefillSetbackMax) samples_.clear();
  samples_.push_back({.at_ms = now_ms, .share = share});
  while (samples_.front().at_ms + kRefillRateWindowMs < now_ms) samples_.pop_front();
}

std::string RefillEstimate::describe() const {
  const Sample& first = samples_.front();
  const Sample& last = samples_.back();
  if (last.share >= 1) return "100% copied, installing";
  const std::string copied = fmt::format("{}% copied", static_cast<int>(last.share * 100));
  if (last.share <= first.share) return copied + ", time left unknown";
  const double window_s = static_cast<double>(last.at_ms - first.at_ms) / 1'000;
  const double left_s = std::ceil(window_s * (1 - last.share) / (last.share - first.share));
  return left_s < 120 ? fmt::format("{}, about {:.0f} s left", copied, left_s)
                      : fmt::format("{}, about {:.0f} min left", copied, left_s / 60);
}

void RefillWatch::tick(NodeView& node, uint64_t now_ms) {
  if (now_ms < due_ms_ || node.shared_data == nullptr || !node.shared_data->has_begun()) return;
  const member::ReplicationStatus status = node.shared_data->replication().status();
  const uint64_t keys = status.total.resync_keys_received;
  if (std::exchange(keys_received_, keys) != keys || status.resyncs.incoming > 0) {
    if (!refill_) refill_ = Refill{.began_ms = now_ms};
    refill_->active_ms = now_ms;
  }
  due_ms_ = now_ms + (refill_ ? kRefillSampleMs : kRefillIdleCheckMs);
  if (!refill_) return;

  const double share = refilled_share(node);
  const bool is_complete = share >= 1 && status.resyncs.incoming == 0;
  if (is_complete || now_ms > refill_->active_ms + kRefillGapMaxMs) {
    if (refill_->logged_ms) {
      node.runtime.log().write(LogLevel::notice, "refill: {} after {} s",
                               is_complete ? "complete" : "paused",
                               (now_ms - refill_->began_ms) / 1'000);
    }
    node.runtime.conditions().clear(Condition::refilling);
    return refill_.reset();
  }
  refill_->estimate.add(now_ms, share);
  if (refill_->active_ms < refill_->began_ms + kRefillReportedAfterMs) return;
  const std::string text = refill_->estimate.describe();
  node.runtime.conditions().raise(Condition::refilling, "refill is " + text);
  if (refill_->logged_ms && now_ms < *refill_->logged_ms + kRefillLogIntervalMs) return;
  refill_->logged_ms = now_ms;
  node.runtime.log().write(LogLevel::notice, "refill: {}", text);
}

}  // namespace quoris::server
