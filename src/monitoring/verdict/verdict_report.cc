#include "monitoring/verdict/verdict_report.h"

#include <array>
#include <set>
#include <utility>

#include "monitoring/metric_writer.h"
#include "monitoring/scrape.h"
#include "monitoring/verdict/verdict.h"
#include "server/stats/info_writer.h"

namespace quoris::server {
namespace {

// Each node is scraped, so a condition of another member would name the wrong instance.
void write_condition_samples(const Scrape& scrape, MetricWriter& out) {
  const Verdict verdict = verdict_of(scrape.node);
  std::set<std::string_view> written;
  for (const ActiveCondition& each : verdict.conditions) {
    if (!each.node.empty() || !written.insert(each.name).second) continue;
    out.add({{"name", each.name}, {"severity", severity_name(each.severity)}}, 1);
  }
}

// The fields that a condition has only if they are not empty.
std::array<std::pair<std::string_view, std::string_view>, 3> explanations_of(
    const ActiveCondition& each) {
  return {{{"caused_by", each.caused_by}, {"effect", each.effect}, {"next", each.next}}};
}

constexpr auto kVerdictMetrics = std::to_array<Metric>({
    {.name = "quoris_condition",
     .help = "Is 1 for each active condition of this node or its cluster.",
     .write = &write_condition_samples},
});

}  // namespace

void write_conditions_section(MonitoringParts& node, InfoWriter& out) {
  const Verdict verdict = verdict_of(node);
  out.add("health", verdict.health());
  out.add("conditions", verdict.conditions.size());
  for (size_t i = 0; i < verdict.conditions.size(); ++i) {
    const ActiveCondition& each = verdict.conditions[i];
    out.line("condition{}:name={},severity={}", i, each.name, severity_name(each.severity));
    out.line("condition{}_text:{}", i, each.text());
    out.line("condition{}_remedy:{}", i, each.remedy);
    for (const auto& [field, text] : explanations_of(each)) {
      if (!text.empty()) out.line("condition{}_{}:{}", i, field, text);
    }
  }
}

void write_verdict_status(MonitoringParts& node, JsonWriter& out) {
  const Verdict verdict = verdict_of(node);
  out.text("health", verdict.health());
  out.name("conditions");
  out.begin_array();
  for (const ActiveCondition& each : verdict.conditions) {
    out.begin_object();
    out.text("name", each.name);
    out.text("severity", severity_name(each.severity));
    out.text("text", each.text());
    out.text("remedy", each.remedy);
    for (const auto& [field, text] : explanations_of(each)) {
      if (!text.empty()) out.text(field, text);
    }
    out.end_object();
  }
  out.end_array();
}

std::span<const Metric> verdict_metrics() { return kVerdictMetrics; }

}  // namespace quoris::server
