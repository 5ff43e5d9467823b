// ClusterReports: the reports for which a member asks the other members.
#pragma once

#include "monitoring/cluster_keyspace.h"
#include "monitoring/cluster_monitor.h"
#include "monitoring/split/split_preview.h"
#include "monitoring/split/split_watch.h"

namespace quoris::server {

struct ClusterReports {
  // `node` and `cluster` must outlive this object.
  ClusterReports(NodeView& node, member::Member& cluster)
      : monitor(node, cluster), keyspace(node), split_preview(node), split_watch(node) {}

  ClusterMonitor monitor;
  ClusterKeyspace keyspace;
  SplitPreview split_preview;
  SplitWatch split_watch;
};

}  // namespace quoris::server
