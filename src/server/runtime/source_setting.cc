#include "server/runtime/source_setting.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/planted.h"
#include "base/text.h"

namespace quoris::server {

namespace {

constexpr auto kSourceFlags = std::to_array<std::pair<std::string_view, bool SourceSetting::*>>(
    {{"promoting", &SourceSetting::is_promoting},
     {"forced", &SourceSetting::is_handover_forced},
     {"demoted", &SourceSetting::was_demoted},
     {"guarded", &SourceSetting::is_guarded},
     {"redirected", &SourceSetting::is_redirected},
     {"unconfirmed", &SourceSetting::is_unconfirmed},
     {"replacing", &SourceSetting::may_replace},
     {"stopped", &SourceSetting::is_stopped}});
constexpr std::string_view kHandoverTag = "handover=";
constexpr std::string_view kOtherAddressTag = "also=";

// Ignores the words of later releases.
void read_source_state(std::string_view word, SourceSetting& source) {
  for (const auto& [name, flag] : kSourceFlags) {
    if (word == name) source.*flag = true;
  }
  if (word.starts_with(kHandoverTag)) source.handover_id = word.substr(kHandoverTag.size());
  if (!word.starts_with(kOtherAddressTag)) return;
  const auto address = parse_host_port(word.substr(kOtherAddressTag.size()));
  if (address) source.other_addresses.push_back(*address);
}

}  // namespace

SourceSetting chosen_source(const HostPort& address, const std::optional<SourceSetting>& present,
                            bool is_forced, bool is_sentinel) {
  const bool is_vouched_for = is_sentinel && present && !present->is_unconfirmed;
  return {.address = address,
          .is_unconfirmed = !is_forced && !is_vouched_for,
          .may_replace = is_forced};
}

std::optional<SourceSetting> source_in(const topology::ClusterMap& map) {
  const std::optional<std::string_view> setting = map.get(kSourceSetting);
  const auto words = setting ? split_arguments(*setting) : std::nullopt;
  std::array<uint64_t, 6> numbers{};
  if (!words || (words->size() != 3 && words->size() <= numbers.size())) return std::nullopt;
  for (size_t i = 1; i < words->size() && i <= numbers.size(); ++i) {
    const auto number = parse_uint64((*words)[i]);
    if (!number) return std::nullopt;
    numbers[i - 1] = *number;
  }
  const auto [port, holder, boot, generation, origin, home] = numbers;
  SourceSetting source{.address = {.host = words->front(), .port = static_cast<uint16_t>(port)},
                       .holder = static_cast<NodeNumber>(holder),
                       .boot = static_cast<BootNumber>(boot),
                       .generation = generation,
                       .origin = origin,
                       .home = static_cast<NodeNumber>(generation == 0 ? holder : home)};
  for (size_t i = numbers.size() + 1; i < words->size(); ++i)
    read_source_state((*words)[i], source);
  return source;
}

std::string format_source(const SourceSetting& source) {
  std::string text =
      fmt::format("{} {} {}", source.address.host, source.address.port, raw(source.holder));
  if (!source.is_fenced()) return text;
  text += fmt::format(" {} {} {} {}", raw(source.boot), source.generation, source.origin,
                      raw(source.home));
  for (const auto& [name, flag] : kSourceFlags) {
    if (source.*flag) text += fmt::format(" {}", name);
  }
  if (!source.handover_id.empty()) text += fmt::format(" {}{}", kHandoverTag, source.handover_id);
  for (const HostPort& address : source.other_addresses) {
    text += fmt::format(" {}{}", kOtherAddressTag, format_host_port(address));
  }
  return text;
}

topology::GuardedSetting while_source_unchanged(const topology::ClusterMap& map, std::string name,
                                                std::optional<std::string> value) {
  return {.name = std::move(name),
          .value = std::move(value),
          .guard = std::string(kSourceSetting),
          .seen = map.copy_setting(kSourceSetting)};
}

topology::GuardedSetting claim_link(const topology::ClusterMap& map, SourceSetting source,
                                    NodeNumber self, BootNumber boot) {
  if (!source.is_fenced()) source.origin = raw(map.version);
  source.generation = raw(map.version);
  source.holder = self;
  source.boot = boot;
  return while_source_unchanged(map, std::string(kSourceSetting), format_source(source));
}

topology::GuardedSetting begin_promotion(const topology::ClusterMap& map) {
  topology::GuardedSetting change = while_source_unchanged(map, std::string(kSourceSetting), {});
  change.value = change.seen;
  if (std::optional<SourceSetting> source = source_in(map)) {
    source->is_promoting = true;
    change.value = format_source(*source);
  }
  return change;
}

std::string format_no_source(uint64_t random) { return fmt::format("none {}", random); }

NodeNumber preferred_holder(const topology::ClusterMap& map, const SourceSetting& source) {
  if (QUORIS_PLANTED("server: no node takes over the link to a source")) return source.holder;
  for (const NodeNumber node : {source.home, source.holder}) {
    const topology::Member* const member = map.find(node);
    if (member != nullptr && member->state == topology::MemberState::up) return node;
  }
  const auto up =
      std::ranges::find(map.members, topology::MemberState::up, &topology::Member::state);
  return up == map.members.end() ? source.holder : up->number;
}

}  // namespace quoris::server
