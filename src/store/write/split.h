// The split mutation, which turns the one partition of a growable cluster into all of them.
//
// Applying it moves each key of partition 0, in every numbered database, to the partition of its
// slot. It carries the key groups that determine the slots, so that replay needs no setting.
// Entries keep their addresses and versions. Hints stay where they are.
//
// In a store that has split already it changes nothing. So it also serves as the mark of such a
// store: each snapshot begins with it, and the log repeats it with the replica states.
// Each node logs its own split. The mutation is never replicated.
#pragma once

#include "base/key_layout.h"
#include "base/partition_count.h"
#include "store/mutation.h"

namespace quoris::store {

// Its keyspace is that of the replica states, so it counts as a change of no partition.
// Its value is a view into `layout`.
[[nodiscard]] inline Mutation split_mutation(PartitionCapacity capacity, const KeyLayout& layout,
                                             Version version) {
  return {.kind = layout.has_groups() ? MutationKind::grouped_split : MutationKind::split,
          .db = DbIndex{raw(capacity)},
          .version = version,
          .count = raw(capacity),
          .key = {},
          .value = layout.has_groups() ? layout.text() : std::string_view()};
}

}  // namespace quoris::store
