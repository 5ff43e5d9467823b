#include "monitoring/verdict/condition_reporter.h"

#include <utility>
#include <vector>

#include "base/conditions/table.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "monitoring/cluster_reports.h"
#include "monitoring/parts.h"
#include "monitoring/verdict/node_conditions.h"

namespace quoris::server {
namespace {

constexpr uint64_t kFirstAdviceNs = uint64_t{15} * kNsPerSecond;
constexpr uint64_t kRepeatedAdviceNs = uint64_t{600} * kNsPerSecond;

std::vector<ReportedCondition> conditions_for_peers(const RaisedConditions& found) {
  std::vector<ReportedCondition> reported;
  for (const auto& [condition, detail] : found.all()) {
    const ConditionRow& row = condition_row(condition);
    if (row.scope == ConditionScope::view) continue;
    reported.push_back({.name = std::string(row.name),
                        .severity = raw(row.severity),
                        .detail = detail.substr(0, kReportedDetailBytesMax)});
  }
  return reported;
}

}  // namespace

void ConditionReporter::tick(MonitoringParts& node, uint64_t now_ns) {
  if (node.runtime.cluster() == nullptr) return;
  node.runtime.edge().run_unmetered([&] { refill_.tick(node, now_ns / kNsPerMs); });
  node.reports->split_watch.tick(now_ns / kNsPerMs);
  const RaisedConditions found = node_conditions(node);
  node.runtime.cluster()->report_conditions(conditions_for_peers(found));

  const Condition wait =
      found.has(Condition::joining) ? Condition::joining : Condition::no_majority;
  if (!found.has(wait)) return advice_due_ns_.reset();
  if (!advice_due_ns_) advice_due_ns_ = now_ns + kFirstAdviceNs;
  if (now_ns < *advice_due_ns_) return;
  advice_due_ns_ = now_ns + kRepeatedAdviceNs;
  const ConditionRow& row = condition_row(wait);
  node.runtime.log().write(LogLevel::warning, "cluster: {}. {}", row.cause, row.remedy);
}

}  // namespace quoris::server
