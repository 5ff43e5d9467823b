// Slots and partitions. The functions live in base, because the store needs them for a split.
// A key's slot depends on the cluster's key groups: see key_groups.h.
#pragma once

#include <cstdint>

#include "base/key_slot.h"

namespace quoris::topology {

inline constexpr uint32_t kPartitionsDefault = 512;

using key_slot::crc16;
using key_slot::first_slot;
using key_slot::hash_tag;
using key_slot::is_partition_count;
using key_slot::kSlots;
using key_slot::partition_of;

}  // namespace quoris::topology
