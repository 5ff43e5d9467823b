#include "tools/status/older_servers.h"

#include <fmt/format.h>

#include <array>

#include "base/conditions/table.h"
#include "base/site_role.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

constexpr uint64_t kOlderLagMaxMs = 10'000;

struct InfoSymptom {
  std::string_view text;
  Condition condition{};
};

constexpr auto kInfoSymptoms = std::to_array<InfoSymptom>({
    {"\nloading:1", Condition::loading},
    {"\ncluster_state:fail", Condition::keys_unavailable},
    {"\npaused_actions:all", Condition::clients_paused},
    {"\npaused_actions:write", Condition::writes_paused},
    {"\naof_last_write_status:err", Condition::disk_failing},
    {"\nrdb_last_bgsave_status:err", Condition::snapshot_failed},
    {"\nmaster_link_status:down", Condition::source_link_down},
});

void add_older_condition(Condition condition, StatusFindings& report) {
  const ConditionRow& row = condition_row(condition);
  report.add(row.is_unavailable ? Health::unavailable : Health::degraded, std::string(row.cause));
}

}  // namespace

void judge_older_node(Client& server, const resp::Value& info, StatusFindings& report) {
  const auto says = [&info](std::string_view text) {
    return info.text.find(text) != std::string::npos;
  };
  // Until all nodes run 0.4.0, only the one that holds the link knows its state.
  const bool knows_link = !says("\ncluster_state:") || says("\nmaster_link_needs_operator:");
  for (const InfoSymptom& symptom : kInfoSymptoms) {
    if (symptom.condition == Condition::source_link_down && !knows_link) continue;
    if (says(symptom.text)) add_older_condition(symptom.condition, report);
  }
  if (says("\nmaxmemory_policy:noeviction") &&
      (says(",full=1") || info_number(info, "current_eviction_exceeded_time") > 0)) {
    add_older_condition(Condition::memory_full, report);
  }
  if (info_number(info, "master_lag_ms") > kOlderLagMaxMs)
    add_older_condition(Condition::standby_lagging, report);
  // INFO doesn't show whether a full sync makes reads fail.
  if (is_standby_site(info.text) && report.health != Health::unavailable &&
      !server.call({"DBSIZE"}))
    add_older_condition(Condition::loading, report);
}

void judge_older_cluster(const resp::Value& nodes, const resp::Value& plan,
                         StatusFindings& report) {
  for (const resp::Value& node : nodes.items) {
    std::string state = to_upper(field_of(node, "state").text);
    const std::string reason = field_of(node, "degraded").text;
    if (state == "ALIVE" && !reason.empty() && reason != "no") state = "DEGRADED (" + reason + ")";
    if (state == "ALIVE") continue;
    report.add(Health::degraded, fmt::format("{} is {}", field_of(node, "name").text, state));
  }
  if (field_of(plan, "state").text != "settled")
    add_older_condition(Condition::not_settled, report);
}

}  // namespace quoris::tools
