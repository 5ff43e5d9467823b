#include "cluster/topology/losses.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/field_codec.h"
#include "cluster/topology/features.h"

namespace quoris::topology {

namespace {

struct LossRecord {
  int64_t first_ms = 0;
  std::vector<PartitionLoss> partitions{};

  static constexpr FieldList<&LossRecord::first_ms, &LossRecord::partitions> kFields{};
};

// The result has an entry for each partition. Those of a split inherit the entry of their parent.
LossRecord loss_record(const ClusterMap& map) {
  LossRecord record;
  if (const std::string* const value = map.find_setting(kLossesSetting)) {
    record = decode_fields<LossRecord>(*value).value_or(LossRecord());
  }
  const PartitionLoss parent = record.partitions.empty() ? PartitionLoss() : record.partitions[0];
  record.partitions.resize(map.partitions.size(), parent);
  return record;
}

ReplaceSetting store_loss_record(const ClusterMap& map, const LossRecord& record) {
  ReplaceSetting change{
      .name = std::string(kLossesSetting), .seen = std::nullopt, .value = encode_fields(record)};
  if (const std::string* const value = map.find_setting(kLossesSetting)) change.seen = *value;
  return change;
}

}  // namespace

bool can_record_losses(const ClusterMap& map) {
  return supports(map, Feature::safe_healing) &&
         (map.settings.size() < kSettingsMax || map.find_setting(kLossesSetting) != nullptr);
}

Epoch last_loss_epoch(const ClusterMap& map, PartitionIndex partition) {
  if (map.find_setting(kLossesSetting) == nullptr || map.find(partition) == nullptr) return {};
  return loss_record(map).partitions[raw(partition)].epoch;
}

UnacknowledgedLosses unacknowledged_losses(const ClusterMap& map) {
  if (map.find_setting(kLossesSetting) == nullptr) return {};
  const LossRecord record = loss_record(map);
  UnacknowledgedLosses found{.first_ms = record.first_ms};
  for (const PartitionLoss& loss : record.partitions) {
    if (loss.kind != LossKind::acknowledged) ++found.partitions;
    found.worst = std::max(found.worst, loss.kind);
  }
  return found;
}

ReplaceSetting record_losses(const ClusterMap& map, const NewLosses& losses, int64_t now_ms) {
  LossRecord record = loss_record(map);
  if (!has_unacknowledged_loss(map)) record.first_ms = now_ms;
  for (const auto& [partition, loss] : losses) {
    PartitionLoss& known = record.partitions.at(raw(partition));
    known = {.epoch = std::max(known.epoch, loss.epoch), .kind = std::max(known.kind, loss.kind)};
  }
  return store_loss_record(map, record);
}

std::optional<MapChange> acknowledge_losses(const ClusterMap& map) {
  if (!has_unacknowledged_loss(map)) return std::nullopt;
  LossRecord record = loss_record(map);
  for (PartitionLoss& loss : record.partitions) loss.kind = LossKind::acknowledged;
  return store_loss_record(map, record);
}

}  // namespace quoris::topology
