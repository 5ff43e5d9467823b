// Explainer: EXPLAIN in a cluster: asks each node that holds a copy of a key what it has there.
#pragma once

#include <string_view>

#include "cluster/member/replication.h"
#include "server/admin/cluster/explanation.h"
#include "server/routing/node_queries.h"

namespace quoris::server {

class Session;
struct Modules;

class Explainer {
 public:
  Explainer(Modules& node, member::Replication& replication, NodeQueries& node_queries)
      : node_(node), replication_(replication), node_queries_(node_queries) {}

  // Replies to the session once the copies are known.
  void explain(Session& session, std::string_view key);

  // Another node asks, or this one.
  void on_question(const member::Notification& notification);

 private:
  [[nodiscard]] ReplicaReport report_on(std::string_view key);

  Modules& node_;
  member::Replication& replication_;
  NodeQueries& node_queries_;
};

}  // namespace quoris::server
