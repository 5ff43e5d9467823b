// Possible losses: the takeovers that may have lost acknowledged writes.
//
// A primary records one in the map before it begins the epoch. An acknowledgement ends the report,
// but the epoch stays, because it explains why a returning replica has writes that the others lack.
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The record has one setting, called a page, for this many partitions.
inline constexpr size_t kLossesPerPage = 512;

// In rising order of severity. Ordinals are persisted.
enum class LossKind : uint8_t {
  acknowledged,  // an operator knows of it
  log_tails,     // all replicas returned with their files, as after a power cut
  replicas,      // whole replicas are gone
};

struct PartitionLoss {
  Epoch epoch{0};
  LossKind kind = LossKind::acknowledged;

  static constexpr FieldList<&PartitionLoss::epoch, &PartitionLoss::kind> kFields{};
};

struct LossPage {
  int64_t first_ms = 0;
  std::vector<PartitionLoss> partitions{};

  static constexpr FieldList<&LossPage::first_ms, &LossPage::partitions> kFields{};
};

using NewLosses = std::map<PartitionIndex, PartitionLoss>;

struct UnacknowledgedLosses {
  size_t partitions = 0;
  LossKind worst = LossKind::acknowledged;
  int64_t first_ms = 0;    // the cluster time of the earliest
  uint64_t epoch_sum = 0;  // grows with each loss, and ignores acknowledgements
};

// False if the map has no room for the record.
[[nodiscard]] bool can_record_losses(const ClusterMap& map);

// The newest epoch whose takeover may have lost writes, or 0.
[[nodiscard]] Epoch last_loss_epoch(const ClusterMap& map, PartitionIndex partition);

[[nodiscard]] UnacknowledgedLosses unacknowledged_losses(const ClusterMap& map);

[[nodiscard]] inline bool has_unacknowledged_loss(const ClusterMap& map) {
  return unacknowledged_losses(map).partitions > 0;
}

[[nodiscard]] size_t loss_pages(const ClusterMap& map);

// Both change only the first page concerned, and are refused if it has changed since `map`.
// REQUIRES: `losses` is not empty.
[[nodiscard]] ReplaceSetting record_losses(const ClusterMap& map, const NewLosses& losses,
                                           int64_t now_ms);
[[nodiscard]] std::optional<MapChange> acknowledge_losses(const ClusterMap& map);

}  // namespace quoris::topology
