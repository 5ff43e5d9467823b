// PartitionEpoch: the partition that a message is about, and the epoch in which it is valid.
#pragma once

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::data {

struct PartitionEpoch {
  PartitionIndex partition{0};
  Epoch epoch{0};

  bool operator==(const PartitionEpoch&) const = default;
  static constexpr FieldList<&PartitionEpoch::partition, &PartitionEpoch::epoch> kFields{};
};

}  // namespace quoris::data
