#include "server/admin/failover/switchover_setting.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/text.h"

namespace quoris::server {

std::optional<SwitchoverSetting> switchover_in(const topology::ClusterMap& map) {
  const std::string* const value = map.find_setting(kSourceSetting);
  if (value == nullptr || topology::follows_source(map)) return std::nullopt;
  std::string text = *value;
  std::ranges::replace(text, ':', ' ');
  const auto words = split_arguments(text);
  if (!words || words->size() < 4) return std::nullopt;
  return SwitchoverSetting{
      .attempt = parse_uint64((*words)[1]).value_or(0),
      .phase = (*words)[2] == "sealed" ? Switchover::sealed : Switchover::pausing,
      .node = static_cast<NodeNumber>(parse_uint64((*words)[3]).value_or(0))};
}

topology::GuardedSetting set_switchover(const topology::ClusterMap& map,
                                        const SwitchoverSetting& setting) {
  return while_source_unchanged(
      map, std::string(kSourceSetting),
      fmt::format("{}:{}:{}", format_no_source(setting.attempt),
                  setting.phase == Switchover::sealed ? "sealed" : "pausing", raw(setting.node)));
}

topology::GuardedSetting abort_switchover(const topology::ClusterMap& map) {
  topology::GuardedSetting change = while_source_unchanged(map, std::string(kSourceSetting), {});
  const std::optional<SwitchoverSetting> setting = switchover_in(map);
  change.value = setting ? format_no_source(setting->attempt) : change.seen;
  return change;
}

}  // namespace quoris::server
