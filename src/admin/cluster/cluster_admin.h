// ClusterAdmin: passes the questions of other nodes to the code that answers them.
#pragma once

#include "admin/cluster/cluster_commands.h"
#include "admin/cluster/explainer.h"
#include "admin/cluster_wide/cluster_pause.h"
#include "routing/shared_data.h"

namespace quoris::server {

class ClusterAdmin final : public ClusterObserver {
 public:
  ClusterAdmin(Modules& node, member::Member& cluster, SharedData& shared)
      : node_(node),
        explainer_(node, shared.replication(), shared.node_queries()),
        pause_(node, cluster) {}

  [[nodiscard]] Explainer& explainer() { return explainer_; }

  [[nodiscard]] ClusterPause& pause() { return pause_; }

  void on_cluster_wide(const member::Notification& notification) override;

  void on_explain(const member::Notification& question) override {
    explainer_.on_question(question);
  }

  void on_hot_keys(const member::Notification& question) override {
    answer_hot_keys(node_, question);
  }

  void refresh() override;

  // Confirms revocations. REQUIRES: `shared` has not begun.
  void answer_while_loading(SharedData& shared);

 private:
  void on_barrier(const member::Notification& question);

  Modules& node_;
  Explainer explainer_;
  ClusterPause pause_;
};

}  // namespace quoris::server
