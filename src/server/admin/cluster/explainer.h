// Explainer: EXPLAIN in a cluster: asks each node that holds a copy of a key what it has there.
#pragma once

#include <string_view>

#include "cluster/member/replication.h"
#include "server/admin/cluster/explanation.h"
#include "server/routing/inquiries.h"

namespace quoris::server {

class Session;
struct Modules;

class Explainer {
 public:
  Explainer(Modules& node, member::Replication& replication, Inquiries& inquiries)
      : node_(node), replication_(replication), inquiries_(inquiries) {}

  // Replies to the session once the copies are known.
  void explain(Session& session, std::string_view key);

  // Another node asks, or this one.
  void on_question(const member::Word& word);

 private:
  [[nodiscard]] CopyReport report_on(std::string_view key);

  Modules& node_;
  member::Replication& replication_;
  Inquiries& inquiries_;
};

}  // namespace quoris::server
