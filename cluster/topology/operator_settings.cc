#include "cluster/topology/operator_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

namespace {

constexpr std::string_view kMoves = "moves";
constexpr std::string_view kPaused = "paused";
constexpr std::string_view kFactor = "replication-factor";

std::string name_of(const PlacementSetting& placement) {
  switch (placement.kind) {
    case PlacementSetting::Kind::replication_factor:
      return std::string(kFactor);
    case PlacementSetting::Kind::weight:
      return fmt::format("{}{}", kWeightOf, raw(placement.node));
    case PlacementSetting::Kind::rack:
      return fmt::format("{}{}", kRackOf, raw(placement.node));
  }
  return {};
}

std::optional<PlacementSetting> placement_setting_named(std::string_view name) {
  if (name == kFactor) return PlacementSetting{.kind = PlacementSetting::Kind::replication_factor};
  const bool is_weight = name.starts_with(kWeightOf);
  if (!is_weight && !name.starts_with(kRackOf)) return std::nullopt;
  const auto number = parse_uint64(name.substr(is_weight ? kWeightOf.size() : kRackOf.size()));
  if (!number || *number > kNodeNumberMax) return std::nullopt;
  return PlacementSetting{
      .kind = is_weight ? PlacementSetting::Kind::weight : PlacementSetting::Kind::rack,
      .node = static_cast<NodeNumber>(*number)};
}

std::optional<uint64_t> number_in(const ClusterMap& map, std::string_view name) {
  const std::string* value = map.find_setting(name);
  return value != nullptr ? parse_uint64(*value) : std::nullopt;
}

bool is_of_nobody(const ClusterMap& map, const PlacementSetting& placement) {
  return placement.kind != PlacementSetting::Kind::replication_factor &&
         map.find(placement.node) == nullptr;
}

}  // namespace

// A source takes at least three words, and the record of a promotion has two.
bool follows_source(const ClusterMap& map) {
  const std::string* const source = map.find_setting(kSourceSetting);
  return source != nullptr && std::ranges::count(*source, ' ') >= 2;
}

bool are_moves_paused(const ClusterMap& map) {
  const std::string* moves = map.find_setting(kMoves);
  return moves != nullptr && *moves == kPaused;
}

SetSetting pause_moves(bool is_paused) {
  return {.name = std::string(kMoves),
          .value = is_paused ? std::optional(std::string(kPaused)) : std::nullopt};
}

uint32_t moves_per_second(const ClusterMap& map) {
  constexpr uint64_t kMost = kSlots;
  return static_cast<uint32_t>(std::min(number_in(map, kMoveRateSetting).value_or(0), kMost));
}

uint8_t weight_of(const ClusterMap& map, const Member& member) {
  const auto configured =
      number_in(map, name_of({.kind = PlacementSetting::Kind::weight, .node = member.number}));
  const bool is_sound = configured && *configured > 0 && *configured <= kWeightMax;
  return is_sound ? static_cast<uint8_t>(*configured) : member.weight;
}

std::string rack_of(const ClusterMap& map, const Member& member) {
  const std::string* configured =
      map.find_setting(name_of({.kind = PlacementSetting::Kind::rack, .node = member.number}));
  return configured != nullptr ? *configured : member.rack;
}

std::string present_value(const ClusterMap& map, const PlacementSetting& placement) {
  if (placement.kind == PlacementSetting::Kind::replication_factor)
    return fmt::to_string(map.replication_wanted);
  const Member* member = map.find(placement.node);
  if (member == nullptr) return {};
  return placement.kind == PlacementSetting::Kind::weight ? fmt::to_string(weight_of(map, *member))
                                                          : rack_of(map, *member);
}

std::optional<MapChange> note_before(const ClusterMap& map, const PlacementSetting& placement) {
  std::string name = fmt::format("{}{}", kBefore, name_of(placement));
  if (map.find_setting(name) != nullptr) return std::nullopt;
  return SetSetting{.name = std::move(name), .value = present_value(map, placement)};
}

MapChange change_to(const PlacementSetting& placement) {
  if (placement.kind != PlacementSetting::Kind::replication_factor) {
    return SetSetting{.name = name_of(placement), .value = placement.value};
  }
  return SetReplicationFactor{
      .wanted = static_cast<uint8_t>(std::min<uint64_t>(parse_uint64(placement.value).value_or(0),
                                                        kReplicationFactorMax + uint64_t{1}))};
}

std::vector<PlacementSetting> previous_placement(const ClusterMap& map) {
  std::vector<PlacementSetting> previous;
  for (const Setting& setting : map.settings) {
    if (!setting.name.starts_with(kBefore)) continue;
    std::optional<PlacementSetting> placement =
        placement_setting_named(std::string_view(setting.name).substr(kBefore.size()));
    if (!placement || is_of_nobody(map, *placement)) continue;
    placement->value = setting.value;
    if (present_value(map, *placement) != placement->value)
      previous.push_back(*std::move(placement));
  }
  return previous;
}

std::vector<NodeNumber> going_members(const ClusterMap& map) {
  std::vector<NodeNumber> going;
  for (const Member& member : map.members) {
    if (member.departs && is_name(member.name) && !is_vacated(map, member))
      going.push_back(member.number);
  }
  return going;
}

std::vector<MapChange> obsolete_placement_settings(const ClusterMap& map) {
  std::vector<MapChange> changes;
  for (const Setting& setting : map.settings) {
    std::string_view name = setting.name;
    const bool is_note = name.starts_with(kBefore);
    if (is_note) name.remove_prefix(kBefore.size());
    const std::optional<PlacementSetting> placement = placement_setting_named(name);
    if (!placement) continue;
    const bool is_over = is_note && present_value(map, *placement) != setting.value;
    if (!is_over && !is_of_nobody(map, *placement)) continue;
    changes.emplace_back(SetSetting{.name = setting.name, .value = std::nullopt});
  }
  return changes;
}

}  // namespace quoris::topology
