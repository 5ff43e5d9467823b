// The replication offsets of members, for clients that see them as a master and its replicas.
//
// While there is a journal, an offset is a position in it, because followers and tools compare
// theirs with the same fields. Otherwise it counts the changes in a node's replicas.
#pragma once

#include <cstdint>
#include <map>

#include "base/ids.h"

namespace quoris::server {

struct Modules;

struct MemberOffset {
  uint64_t offset = 0;
  uint64_t lag_s = 0;  // the age of the oldest change that the member has not acknowledged
};

using MemberOffsets = std::map<NodeNumber, MemberOffset>;

[[nodiscard]] uint64_t own_member_offset(Modules& node);

// Returns this node's offset and, if it is a primary, those of the others. They are behind by
// what they lack of its partitions, so a spare is never behind. REQUIRES: the node is in a cluster.
[[nodiscard]] MemberOffsets member_offsets(Modules& node);

}  // namespace quoris::server
