// ClusterKeyspace: the key counts of the whole cluster, for INFO in `cluster-client-mode single` or
// with one partition.
//
// The primaries are asked for the counts of their partitions. If one does not answer, or INFO can't
// wait, a partition counts as this node's replica has it, or else as it was last reported.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "cluster/member/notification.h"
#include "server/runtime/caller.h"
#include "view/keyspace_figures.h"

namespace quoris::server {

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

  // REQUIRES: is_shown().
  [[nodiscard]] std::vector<ShownDatabase> databases() const;

 private:
  // Returns this node and the primaries that may answer.
  [[nodiscard]] std::vector<NodeNumber> nodes_to_ask() const;

  NodeView& node_;
  std::map<PartitionIndex, std::vector<KeyCounts>> reported_;
  std::set<PartitionIndex> just_reported_;
};

}  // namespace quoris::server
