// The replication offsets of members, for clients that see them as a master and its replicas.
//
// While there is a journal, an offset is a position in it, because followers and tools compare
// theirs with the same fields. Otherwise it counts the changes in a node's replicas.
#pragma once

#include <cstdint>
#include <map>

#include "base/ids.h"
#include "cluster/member/notification.h"
#include "view/cluster_view.h"

namespace quoris::server {

struct SentinelParts;

struct MemberOffset {
  uint64_t offset = 0;
  uint64_t lag_s = 0;  // the age of the oldest change that the member has not acknowledged
};

using MemberOffsets = std::map<NodeNumber, MemberOffset>;

[[nodiscard]] uint64_t own_member_offset(SentinelParts& node);

// Returns this node's offset and, if it is a primary, those of the others. They are behind by
// what they lack of its partitions, so a spare is never behind. REQUIRES: the node is in a cluster.
[[nodiscard]] MemberOffsets member_offsets(SentinelParts& node);

// The offsets as the client master shows them, for the sentinel port of any member.
class MasterOffsets {
 public:
  explicit MasterOffsets(SentinelParts& node) : node_(node) {}

  // Returns null while the master is being asked, which takes at most 0.1 s. If it can't answer,
  // the offsets of its last answer remain. REQUIRES: this node is a member.
  [[nodiscard]] const MemberOffsets* find(const ClusterView& view);

  void answer(const member::Notification& question);

 private:
  SentinelParts& node_;
  MemberOffsets offsets_;
  uint64_t valid_until_ns_ = 0;
  bool is_asking_ = false;
};

}  // namespace quoris::server
