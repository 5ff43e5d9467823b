// ClusterAdmin: passes cluster events to the code behind EXPLAIN, HOTKEYS and SENTINEL.
#pragma once

#include "server/admin/cluster/cluster_commands.h"
#include "server/admin/cluster/explainer.h"
#include "server/admin/sentinel/master_queries.h"
#include "server/admin/sentinel/master_switches.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

class ClusterAdmin final : public ClusterObserver {
 public:
  ClusterAdmin(Modules& node, member::Member& cluster, SharedData& shared)
      : node_(node),
        explainer_(node, shared.replication(), shared.node_queries()),
        master_switches_(node, cluster),
        master_queries_(node) {}

  [[nodiscard]] Explainer& explainer() { return explainer_; }

  [[nodiscard]] MasterSwitches& master_switches() { return master_switches_; }

  [[nodiscard]] MasterQueries& master_queries() { return master_queries_; }

  void on_explain(const member::Notification& question) override {
    explainer_.on_question(question);
  }

  void on_hot_keys(const member::Notification& question) override {
    answer_hot_keys(node_, question);
  }

  void refresh() override {
    master_switches_.refresh();
    master_queries_.check();
  }

 private:
  Modules& node_;
  Explainer explainer_;
  MasterSwitches master_switches_;
  MasterQueries master_queries_;
};

}  // namespace quoris::server
