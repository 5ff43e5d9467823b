// The two numbers that describe a cluster's partitions. They differ only in a growable cluster that
// has not split yet, whose count is 1.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quoris {

// The partitions that a cluster can ever have. It is fixed at creation, and determines keyspace
// indexes and the sizes of per-partition arrays.
enum class PartitionCapacity : uint16_t {};

// The partitions that hold keys now: 1 or the capacity. It determines the partition of a key.
enum class PartitionCount : uint16_t {};

}  // namespace quoris
