#include "server/runtime/source_setting.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/planted.h"
#include "base/text.h"

namespace quoris::server {

std::optional<SourceSetting> source_in(const topology::ClusterMap& map) {
  const std::string* const setting = map.find_setting(kSourceSetting);
  const auto words = setting == nullptr ? std::nullopt : split_arguments(*setting);
  std::array<uint64_t, 6> numbers{};
  if (!words || (words->size() != 3 && words->size() != numbers.size() + 1)) return std::nullopt;
  for (size_t i = 1; i < words->size(); ++i) {
    const auto number = parse_uint64((*words)[i]);
    if (!number) return std::nullopt;
    numbers[i - 1] = *number;
  }
  const auto [port, holder, boot, generation, origin, home] = numbers;
  return SourceSetting{.address = {.host = words->front(), .port = static_cast<uint16_t>(port)},
                       .holder = static_cast<NodeNumber>(holder),
                       .boot = static_cast<BootNumber>(boot),
                       .generation = generation,
                       .origin = origin,
                       .home = static_cast<NodeNumber>(generation == 0 ? holder : home)};
}

std::string format_source(const SourceSetting& source) {
  std::string text =
      fmt::format("{} {} {}", source.address.host, source.address.port, raw(source.holder));
  if (!source.is_fenced()) return text;
  return fmt::format("{} {} {} {} {}", text, raw(source.boot), source.generation, source.origin,
                     raw(source.home));
}

topology::GuardedSetting while_source_unchanged(const topology::ClusterMap& map, std::string name,
                                                std::optional<std::string> value) {
  const std::string* const present = map.find_setting(kSourceSetting);
  return {.name = std::move(name),
          .value = std::move(value),
          .guard = std::string(kSourceSetting),
          .seen = present == nullptr ? std::nullopt : std::optional(*present)};
}

topology::GuardedSetting claim_link(const topology::ClusterMap& map, SourceSetting source,
                                    NodeNumber self, BootNumber boot) {
  if (!source.is_fenced()) source.origin = raw(map.version);
  source.generation = raw(map.version);
  source.holder = self;
  source.boot = boot;
  return while_source_unchanged(map, std::string(kSourceSetting), format_source(source));
}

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
