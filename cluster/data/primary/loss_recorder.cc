#include "cluster/data/primary/loss_recorder.h"

#include <utility>

#include "base/planted.h"

namespace quoris::data {

namespace {

// Only a proposal that was lost waits this long.
constexpr uint64_t kLossRetryUs = 500'000;

}  // namespace

bool LossRecorder::record(PartitionIndex partition, const topology::PartitionLoss& loss) {
  if (!parts_.propose_setting || !can_record_losses(map_)) return true;
  if (last_loss_epoch(map_, partition) >= loss.epoch) {
    pending_.erase(partition);
    return true;
  }
  pending_[partition] = loss;
  return QUORIS_PLANTED("loss: a primary serves before its loss is recorded");
}

void LossRecorder::tick() {
  if (pending_.empty()) return;
  const topology::ReplaceSetting change =
      record_losses(map_, std::exchange(pending_, {}), parts_.now_ms());
  if (change.name == proposed_.name && change.seen == proposed_.seen && parts_.now_us() < retry_us_)
    return;
  proposed_ = change;
  retry_us_ = parts_.now_us() + kLossRetryUs;
  parts_.propose_setting(change);
}

}  // namespace quoris::data
