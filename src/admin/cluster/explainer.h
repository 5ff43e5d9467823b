// Explainer: runs EXPLAIN in a cluster by asking each replica of a key for its state.
#pragma once

#include <string_view>

#include "admin/cluster/explanation.h"
#include "cluster/member/replication.h"
#include "routing/node_queries.h"

namespace quoris::server {

class Session;
struct Modules;

class Explainer {
 public:
  Explainer(Modules& node, member::Replication& replication, NodeQueries& node_queries)
      : node_(node), replication_(replication), node_queries_(node_queries) {}

  // Replies to the session when the query of the replicas has ended.
  void explain(Session& session, std::string_view key);

  // Answers a query about a key, sent by another node or by this one.
  void on_question(const member::Notification& notification);

 private:
  [[nodiscard]] ReplicaReport report_on(DbIndex database, std::string_view key);

  Modules& node_;
  member::Replication& replication_;
  NodeQueries& node_queries_;
};

}  // namespace quoris::server
