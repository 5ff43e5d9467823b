#include "server/admin/verdict/verdict.h"

#include <algorithm>

#include "base/append_format.h"
#include "server/admin/modules.h"

namespace quoris::server {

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

Verdict verdict_of(Modules& node) {
  Verdict verdict;
  for (const auto& [condition, detail] : node.runtime.conditions().all()) {
    const ConditionRow& row = condition_row(condition);
    verdict.conditions.push_back(
        {.name = std::string(row.name), .severity = row.severity, .detail = detail});
  }
  std::ranges::stable_sort(verdict.conditions, std::greater(), &ActiveCondition::severity);
  return verdict;
}

}  // namespace quoris::server
