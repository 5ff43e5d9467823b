#include "monitoring/verdict/condition_pages.h"

#include <algorithm>
#include <array>
#include <vector>

#include "base/append_format.h"
#include "base/conditions/table.h"
#include "base/join_strings.h"
#include "base/text.h"

namespace quoris::server {
namespace {

constexpr std::string_view kConditionsPageHead = R"(# Conditions

<!-- Made by `quoris docs conditions`; change src/base/conditions/table.cc instead. -->

Look up here what [`quoris status`](troubleshooting.md#quick-check), the console or an alert
reports. A cluster with only notices is healthy. *Unready* means that the node fails its
[readiness check](troubleshooting.md#readiness).

| Condition | Severity | Cause | Remedy |
| --- | --- | --- | --- |
)";

constexpr std::string_view kAlertRulesHead =
    R"(# Prometheus alert rules for Quoris. docs/conditions.md explains the conditions.
# Made by `quoris docs alerts`; change src/monitoring/verdict/condition_pages.cc instead.
# QuorisDown expects the scrape job to be named "quoris".
groups:
)";

struct AlertRule {
  std::string name{};
  std::vector<std::string> expression{};  // its lines
  unsigned minutes = 0;
  Severity severity = Severity::warning;
  std::string summary{};
};

std::string capitalized(std::string_view text) {
  return to_upper(text.substr(0, 1)).append(text.substr(1));
}

void append_alert(std::string& out, const AlertRule& rule) {
  append_format(out, "      - alert: {}\n        expr: >-\n", rule.name);
  append_format(out, "          {}\n", join_strings(rule.expression, "\n          "));
  if (rule.minutes > 0) append_format(out, "        for: {}m\n", rule.minutes);
  append_format(out, "        labels: {{severity: {}}}\n", severity_name(rule.severity));
  append_format(out, "        annotations:\n          summary: >-\n            {}\n", rule.summary);
}

std::string alert_name(const ConditionRow& row) {
  if (!row.alert.empty() || row.severity == Severity::notice) return std::string(row.alert);
  std::string name = "Quoris";
  for (size_t at = 0; at < row.name.size();) {
    const size_t end = std::min(row.name.find('-', at), row.name.size());
    name += capitalized(row.name.substr(at, end - at));
    at = end + 1;
  }
  return name;
}

void append_condition_alerts(std::string& out, bool of_nodes) {
  for (const ConditionRow& row : condition_rows()) {
    const bool is_of_node = row.scope == ConditionScope::node || row.is_unready;
    if (is_of_node != of_nodes || alert_name(row).empty()) continue;
    const std::string series = fmt::format("quoris_condition{{name=\"{}\"}}", row.name);
    const std::string cause =
        of_nodes ? "{{ $labels.instance }}: " + std::string(row.cause) : capitalized(row.cause);
    append_alert(out, {.name = alert_name(row),
                       .expression = {of_nodes ? series : fmt::format("max by (job) ({})", series)},
                       .minutes = row.alert_minutes,
                       .severity = std::max(row.severity, Severity::warning),
                       .summary = fmt::format("{}. {}", cause, row.remedy)});
  }
}

// increase() misses what a node counts before its first scrape. So this also matches a new series,
// or a recently started node, whose count is above zero.
std::vector<std::string> counter_has_grown(std::string_view counter) {
  return {
      fmt::format("increase({}[1h]) > 0", counter),
      fmt::format("or ({0} > 0 unless {0} offset 1h)", counter),
      fmt::format("or ({} > 0 and on (job, instance) redis_uptime_in_seconds < 3600)", counter)};
}

// The rules that are no conditions, because they need a scrape or its history.
auto metric_alerts() {
  return std::to_array<AlertRule>({
      {.name = "QuorisDown",
       .expression = {R"(up{job="quoris"} == 0)"},
       .minutes = 2,
       .severity = Severity::critical,
       .summary = "{{ $labels.instance }} does not answer scrapes."},
      {.name = "QuorisSystemMemoryHigh",
       .expression = {"redis_memory_used_rss_bytes / (quoris_memory_limit_bytes > 0) > 0.9"},
       .minutes = 5,
       .summary = "{{ $labels.instance }} uses over 90% of its machine's or container's memory."},
      // Compares with the usual number, because a continuous backup briefly has two connections.
      {.name = "QuorisFollowerLost",
       .expression = {"max by (job) (quoris_followers) "
                      "< max by (job) (quantile_over_time(0.5, quoris_followers[1d]))"},
       .minutes = 5,
       .summary =
           "A standby, a replica or a continuous backup has disconnected. See INFO replication."},
      {.name = "QuorisRequestsFailing",
       .expression =
           {R"(sum by (job) (rate(quoris_requests_total{end=~"refused|uncertain"}[2m])) > 0)"},
       .minutes = 5,
       .summary = "Requests keep being refused or ending uncertain. See INFO consistency."},
      {.name = "QuorisReplicasDiffered",
       .expression = counter_has_grown("quoris_replicas_differed_total"),
       .summary = "Anti-entropy found differing replicas on {{ $labels.instance }}. Check disks "
                  "and memory."},
      {.name = "QuorisWriteConflicts",
       .expression = counter_has_grown("quoris_conflicts_total"),
       .summary = "Writes lost against newer ones on {{ $labels.instance }}. See CONFLICTS GET."},
      {.name = "QuorisPossibleDataLoss",
       .expression = counter_has_grown("quoris_possible_losses_total"),
       .severity = Severity::critical,
       .summary = "A failover on {{ $labels.instance }} may have lost acknowledged writes."},
      {.name = "QuorisTransactionLost",
       .expression = counter_has_grown("quoris_transaction_losses_total"),
       .severity = Severity::critical,
       .summary = "A partition lost its part of a committed transaction. See the log of {{ "
                  "$labels.instance }}."},
  });
}

}  // namespace

std::string conditions_page() {
  std::string page(kConditionsPageHead);
  for (const Severity severity : {Severity::critical, Severity::warning, Severity::notice}) {
    for (const ConditionRow& row : condition_rows()) {
      if (row.severity != severity) continue;
      append_format(page, "| `{}` | {}{} | {}. | {} |\n", row.name, severity_name(severity),
                    row.is_unready ? ", unready" : "", capitalized(row.cause), row.remedy);
    }
  }
  return page;
}

std::string alert_rules() {
  std::string out(kAlertRulesHead);
  out += "  - name: quoris-node\n    rules:\n";
  append_condition_alerts(out, true);
  out += "\n  - name: quoris-cluster\n    rules:\n";
  append_condition_alerts(out, false);
  out += "\n  - name: quoris-metrics\n    rules:\n";
  for (const AlertRule& rule : metric_alerts()) append_alert(out, rule);
  return out;
}

}  // namespace quoris::server
