#include "switchover/switchover_setting.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/text.h"

namespace quoris::server {

namespace {

std::optional<std::vector<std::string>> switchover_words(const topology::ClusterMap& map) {
  if (!map.has(kSourceSetting) || topology::follows_source(map)) return std::nullopt;
  std::string text(*map.get(kSourceSetting));
  std::ranges::replace(text, ':', ' ');
  return split_arguments(text);
}

std::string quote_abort_reason(std::string_view reason) {
  std::string quoted;
  for (const char c : quote_for_display(reason)) {
    quoted += c == ' ' || c == ':' ? fmt::format("\\x{:02x}", int{c}) : std::string(1, c);
  }
  return quoted;
}

}  // namespace

std::optional<SwitchoverSetting> switchover_in(const topology::ClusterMap& map) {
  const auto words = switchover_words(map);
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

topology::GuardedSetting abort_switchover(const topology::ClusterMap& map,
                                          std::string_view reason) {
  constexpr size_t kReasonBytesMax = 512;
  topology::GuardedSetting change = while_source_unchanged(map, std::string(kSourceSetting), {});
  const std::optional<SwitchoverSetting> setting = switchover_in(map);
  change.value = change.seen;
  if (setting) {
    change.value = fmt::format("{}:{}", format_no_source(setting->attempt),
                               quote_abort_reason(reason.substr(0, kReasonBytesMax)));
  }
  return change;
}

std::string abort_reason_in(const topology::ClusterMap& map) {
  const auto words = switchover_words(map);
  return words && words->size() == 3 ? words->back() : "";
}

}  // namespace quoris::server
