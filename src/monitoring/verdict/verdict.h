// The verdict: the conditions of this node and of its cluster, as this node knows them now.
//
// Judging changes nothing, so the simulator's checkers can ask at any time.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/conditions/reported.h"
#include "base/conditions/table.h"

namespace quoris::server {

struct MonitoringParts;

struct ActiveCondition {
  std::string name{};
  Severity severity = Severity::warning;
  std::string node{};  // the other member that it is about; empty for this node or the cluster
  std::string detail{};
  std::string_view remedy{};
  // The name of the condition that explains this one. Views for people show only that condition.
  std::string_view caused_by{};
  std::string effect{};  // full sentences on what this means for clients; may be empty
  std::string next{};    // the same on what the cluster will do, and when

  // The detail, after the other member's name if there is one.
  [[nodiscard]] std::string text() const { return node.empty() ? detail : node + ": " + detail; }

  bool operator==(const ActiveCondition&) const = default;
};

struct Verdict {
  std::vector<ActiveCondition> conditions{};  // the most severe first
  bool is_unavailable = false;

  // Both keep the order, and drop duplicates. An empty detail stands for the row's cause. The
  // result is valid until the next call.
  ActiveCondition& add(Condition condition, std::string_view detail = {},
                       std::string_view peer = {});
  ActiveCondition& add(const ReportedCondition& reported, std::string_view peer);

  [[nodiscard]] bool is_green() const {
    return conditions.empty() || conditions.front().severity == Severity::notice;
  }

  [[nodiscard]] bool has(Condition condition) const;
  // "healthy", "degraded" or "unavailable".
  [[nodiscard]] std::string_view health() const;
  // One line with each condition's name and text.
  [[nodiscard]] std::string describe() const;
};

[[nodiscard]] Verdict verdict_of(MonitoringParts& node);

}  // namespace quoris::server
