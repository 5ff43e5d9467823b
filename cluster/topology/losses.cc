#include "cluster/topology/losses.h"

#include <algorithm>
#include <string>

#include "base/assert.h"

namespace quoris::topology {

namespace {

MapKey<LossPage, std::string> loss_key(size_t page) { return kLossPages.of(std::to_string(page)); }

// The result has an entry for each partition. Those of a split inherit the entry of their parent.
LossPage read_loss_page(const ClusterMap& map, size_t index) {
  LossPage page = map.get(loss_key(index)).value_or(LossPage());
  const PartitionLoss parent = page.partitions.empty() ? PartitionLoss() : page.partitions[0];
  page.partitions.resize(std::min(map.partitions.size(), kLossesPerPage), parent);
  return page;
}

bool is_unacknowledged(const PartitionLoss& loss) { return loss.kind != LossKind::acknowledged; }

}  // namespace

bool can_record_losses(const ClusterMap& map) { return map.settings.size() < kSettingsMax; }

Epoch last_loss_epoch(const ClusterMap& map, PartitionIndex partition) {
  const size_t index = raw(partition) / kLossesPerPage;
  if (map.find(partition) == nullptr || !map.has(loss_key(index))) return {};
  const LossPage page = read_loss_page(map, index);
  return page.partitions[raw(partition) % kLossesPerPage].epoch;
}

UnacknowledgedLosses unacknowledged_losses(const ClusterMap& map) {
  UnacknowledgedLosses found;
  for (size_t index = 0; index < loss_pages(map); ++index) {
    if (!map.has(loss_key(index))) continue;
    const LossPage page = read_loss_page(map, index);
    for (const PartitionLoss& loss : page.partitions) {
      found.epoch_sum += raw(loss.epoch);
      if (!is_unacknowledged(loss)) continue;
      if (found.partitions == 0 || page.first_ms < found.first_ms) found.first_ms = page.first_ms;
      ++found.partitions;
      found.worst = std::max(found.worst, loss.kind);
    }
  }
  return found;
}

size_t loss_pages(const ClusterMap& map) {
  return (map.partitions.size() + kLossesPerPage - 1) / kLossesPerPage;
}

ReplaceSetting record_losses(const ClusterMap& map, const NewLosses& losses, int64_t now_ms) {
  QUORIS_ASSERT(!losses.empty());
  const size_t index = raw(losses.begin()->first) / kLossesPerPage;
  LossPage page = read_loss_page(map, index);
  if (std::ranges::none_of(page.partitions, is_unacknowledged)) page.first_ms = now_ms;
  for (const auto& [partition, loss] : losses) {
    if (raw(partition) / kLossesPerPage != index) break;
    PartitionLoss& known = page.partitions.at(raw(partition) % kLossesPerPage);
    known = {.epoch = std::max(known.epoch, loss.epoch), .kind = std::max(known.kind, loss.kind)};
  }
  return replace_key(map, loss_key(index), page);
}

std::optional<MapChange> acknowledge_losses(const ClusterMap& map) {
  for (size_t index = 0; index < loss_pages(map); ++index) {
    LossPage page = read_loss_page(map, index);
    if (std::ranges::none_of(page.partitions, is_unacknowledged)) continue;
    for (PartitionLoss& loss : page.partitions) loss.kind = LossKind::acknowledged;
    return replace_key(map, loss_key(index), page);
  }
  return std::nullopt;
}

}  // namespace quoris::topology
