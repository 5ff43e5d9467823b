#include "tools/status/redis_verdict.h"

#include <array>

#include "base/conditions/table.h"
#include "base/site_role.h"
#include "tools/common/replies.h"

namespace quoris::tools {

namespace {

struct InfoSymptom {
  std::string_view text;
  Condition condition{};
};

constexpr auto kInfoSymptoms = std::to_array<InfoSymptom>({
    {"\nloading:1", Condition::loading},
    {"\npaused_actions:all", Condition::clients_paused},
    {"\npaused_actions:write", Condition::writes_paused},
    {"\naof_last_write_status:err", Condition::disk_failing},
    {"\nrdb_last_bgsave_status:err", Condition::snapshot_failed},
    {"\nmaster_link_status:down", Condition::source_link_down},
});

void add_symptom(Condition condition, StatusFindings& report) {
  const ConditionRow& row = condition_row(condition);
  report.add(row.is_unavailable ? Health::unavailable : Health::degraded, std::string(row.cause));
}

}  // namespace

void judge_redis(Client& server, const resp::Value& info, StatusFindings& report) {
  const auto says = [&info](std::string_view text) {
    return info.text.find(text) != std::string::npos;
  };
  for (const InfoSymptom& symptom : kInfoSymptoms) {
    if (says(symptom.text)) add_symptom(symptom.condition, report);
  }
  if (says("\nmaxmemory_policy:noeviction") &&
      info_number(info, "current_eviction_exceeded_time") > 0) {
    add_symptom(Condition::memory_full, report);
  }
  // INFO doesn't show whether a full sync makes reads fail.
  if (is_standby_site(info.text) && report.health != Health::unavailable &&
      !server.call({"DBSIZE"}))
    add_symptom(Condition::loading, report);
}

}  // namespace quoris::tools
