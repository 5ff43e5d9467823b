// ClusterKeyspace: the key counts of the whole cluster, for INFO in `cluster-client-mode single` or
// with one partition, and for STATUS KEYS.
//
// The primaries are asked for the counts of their partitions. If one does not answer, or INFO can't
// wait, a partition counts as this node's replica has it, or else as it was last reported.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "cluster/member/notification.h"
#include "server/exec/node_context.h"
#include "server/runtime/caller.h"
#include "view/keyspace_figures.h"

namespace quoris::server {

struct MonitoringParts;

class ClusterKeyspace {
 public:
  explicit ClusterKeyspace(NodeView& node) : node_(node) {}

  // Returns true if INFO on this port shows the keys of the whole cluster.
  [[nodiscard]] bool is_shown(ClientPort port) const;
  // Returns true if INFO on this port should call refresh() first.
  [[nodiscard]] bool needs_refresh(ClientPort port) const;

  // Asks the primaries. During the call of `done`, databases() uses their answers.
  void refresh(std::function<void()> done);
  void answer(const member::Notification& query);

  // REQUIRES: the node is a member that shares data.
  [[nodiscard]] std::vector<ShownDatabase> databases() const;
  // Returns true if the primary of every partition has answered. Only `done` may call it.
  [[nodiscard]] bool is_complete() const;

 private:
  // Returns this node and the primaries that may answer.
  [[nodiscard]] std::vector<NodeNumber> nodes_to_ask() const;

  NodeView& node_;
  std::map<PartitionIndex, std::vector<KeyCounts>> reported_;
  std::set<PartitionIndex> just_reported_;
};

// STATUS KEYS: the key count of each database that has keys, and whether all counts are current.
void reply_with_key_counts(ContextOf<MonitoringParts> context);

}  // namespace quoris::server
