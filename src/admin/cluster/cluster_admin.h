// ClusterAdmin: passes cluster events to the code behind EXPLAIN, HOTKEYS, SENTINEL and the
// commands that act on all nodes.
#pragma once

#include "admin/cluster/cluster_commands.h"
#include "admin/cluster/explainer.h"
#include "admin/cluster_wide/cluster_pause.h"
#include "monitoring/cluster_keyspace.h"
#include "monitoring/cluster_monitor.h"
#include "monitoring/split/split_preview.h"
#include "monitoring/split/split_watch.h"
#include "routing/shared_data.h"
#include "sentinel/master_handover.h"
#include "sentinel/master_queries.h"
#include "sentinel/master_switches.h"
#include "sentinel/member_offsets.h"
#include "sentinel/sentinel_port.h"

namespace quoris::server {

class ClusterAdmin final : public ClusterObserver {
 public:
  ClusterAdmin(Modules& node, member::Member& cluster, SharedData& shared)
      : node_(node),
        explainer_(node, shared.replication(), shared.node_queries()),
        master_handover_(node, cluster),
        master_switches_(node, cluster),
        master_queries_(node),
        master_offsets_(node),
        sentinel_port_(node),
        monitor_(node, cluster),
        pause_(node, cluster),
        keyspace_(node),
        split_preview_(node),
        split_watch_(node) {}

  [[nodiscard]] Explainer& explainer() { return explainer_; }

  [[nodiscard]] MasterHandover& master_handover() { return master_handover_; }

  [[nodiscard]] MasterSwitches& master_switches() { return master_switches_; }

  [[nodiscard]] MasterQueries& master_queries() { return master_queries_; }

  [[nodiscard]] MasterOffsets& master_offsets() { return master_offsets_; }

  [[nodiscard]] SentinelPort& sentinel_port() { return sentinel_port_; }

  [[nodiscard]] ClusterMonitor& monitor() { return monitor_; }

  [[nodiscard]] ClusterPause& pause() { return pause_; }

  [[nodiscard]] ClusterKeyspace& keyspace() { return keyspace_; }

  [[nodiscard]] SplitPreview& split_preview() { return split_preview_; }

  [[nodiscard]] SplitWatch& split_watch() { return split_watch_; }

  void on_cluster_wide(const member::Notification& notification) override;

  void on_explain(const member::Notification& question) override {
    explainer_.on_question(question);
  }

  void on_hot_keys(const member::Notification& question) override {
    answer_hot_keys(node_, question);
  }

  void refresh() override {
    master_switches_.refresh();
    master_queries_.check();
    monitor_.drop_expired();
    pause_.refresh();
  }

 private:
  Modules& node_;
  Explainer explainer_;
  MasterHandover master_handover_;
  MasterSwitches master_switches_;
  MasterQueries master_queries_;
  MasterOffsets master_offsets_;
  SentinelPort sentinel_port_;
  ClusterMonitor monitor_;
  ClusterPause pause_;
  ClusterKeyspace keyspace_;
  SplitPreview split_preview_;
  SplitWatch split_watch_;
};

}  // namespace quoris::server
