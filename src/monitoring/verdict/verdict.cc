#include "monitoring/verdict/verdict.h"

#include <algorithm>
#include <utility>

#include "base/append_format.h"
#include "base/log_line.h"
#include "base/planted.h"
#include "cluster/member/busy_nodes.h"
#include "cluster/member/member.h"
#include "monitoring/following_report.h"
#include "monitoring/parts.h"
#include "monitoring/verdict/cluster_conditions.h"
#include "monitoring/verdict/node_conditions.h"
#include "server/exec/scripts/script_run.h"

namespace quoris::server {
namespace {

// Among equally severe conditions the table's order holds, so all nodes show the same headline.
auto display_rank(const ActiveCondition& condition) {
  const auto rows = condition_rows();
  return std::pair(-int{raw(condition.severity)},
                   std::ranges::find(rows, condition.name, &ConditionRow::name) - rows.begin());
}

ActiveCondition& insert_condition(std::vector<ActiveCondition>& all, ActiveCondition added) {
  if (const auto same = std::ranges::find(all, added); same != all.end()) return *same;
  const auto place = std::ranges::upper_bound(all, display_rank(added), {}, &display_rank);
  return *all.insert(place, std::move(added));
}

bool are_keys_blocked_by_script(MonitoringParts& node) {
  const ScriptRun* const script = node.exec.scripts().running();
  if (script != nullptr && script->is_blocking()) return true;
  member::Member* const cluster = node.runtime.cluster();
  return cluster != nullptr && cluster->busy().is_any_busy() &&
         std::ranges::any_of(cluster->map().partitions, [cluster](const auto& partition) {
           return cluster->busy().activity_of(partition.primary.node) == member::Activity::blocked;
         });
}

}  // namespace

ActiveCondition& Verdict::add(Condition condition, std::string_view detail, std::string_view peer) {
  const ConditionRow& row = condition_row(condition);
  if (row.is_unavailable && peer.empty()) is_unavailable = true;
  return insert_condition(conditions,
                          {.name = std::string(row.name),
                           .severity = row.severity,
                           .node = std::string(row.scope == ConditionScope::cluster ? "" : peer),
                           .detail = in_one_line(detail.empty() ? row.cause : detail),
                           .remedy = row.remedy});
}

ActiveCondition& Verdict::add(const ReportedCondition& reported, std::string_view peer) {
  if (const ConditionRow* const row = find_condition(reported.name))
    return add(row->id, reported.detail, peer);
  return insert_condition(
      conditions, {.name = in_one_line(reported.name),
                   .severity = std::min(Severity{reported.severity}, Severity::critical),
                   .node = std::string(peer),
                   .detail = in_one_line(reported.detail.empty() ? reported.name : reported.detail),
                   .remedy = "Ask that node, which runs a later release."});
}

bool Verdict::has(Condition condition) const {
  return std::ranges::count(conditions, condition_row(condition).name, &ActiveCondition::name) > 0;
}

std::string_view Verdict::health() const {
  if (is_unavailable) return "unavailable";
  return is_green() ? "healthy" : "degraded";
}

std::string Verdict::describe() const {
  std::string line;
  for (const ActiveCondition& each : conditions)
    append_format(line, "{}{} ({})", line.empty() ? "" : "; ", each.name, each.text());
  return line;
}

Verdict verdict_of(MonitoringParts& node) {
  Verdict verdict;
  if (QUORIS_PLANTED("verdict: it is always green")) return verdict;
  RaisedConditions own = node_conditions(node);
  // Readiness needs no login, so node_conditions() must not name the caller.
  if (own.has(Condition::script_busy)) {
    own.raise(Condition::script_busy,
              member::busy_script_detail(node.exec.scripts().running()->describe()));
  }
  for (const auto& [condition, detail] : own.all()) verdict.add(condition, detail);
  node.runtime.edge().run_unmetered([&node, &verdict] {
    const member::Member* const cluster = node.runtime.cluster();
    if (cluster != nullptr && !node.runtime.is_newcomer()) add_cluster_conditions(node, verdict);
    add_follower_conditions(node, verdict);
  });
  if (are_keys_blocked_by_script(node)) verdict.is_unavailable = true;
  return verdict;
}

}  // namespace quoris::server
