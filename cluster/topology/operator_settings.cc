#include "cluster/topology/operator_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/text.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/map_check.h"

namespace quoris::topology {

namespace {

constexpr std::string_view kPaused = "paused";
constexpr std::string_view kFactor = "replication-factor";

std::string name_of(const PlacementSetting& placement) {
  switch (placement.kind) {
    case PlacementSetting::Kind::replication_factor:
      return std::string(kFactor);
    case PlacementSetting::Kind::weight:
      return kWeightOf.of(placement.node).name;
    case PlacementSetting::Kind::rack:
      return kRackOf.of(placement.node).name;
  }
  return {};
}

// Returns the setting and its previous value, if `note` is one that note_before() has written.
std::optional<PlacementSetting> placement_in_note(const Setting& note) {
  using Kind = PlacementSetting::Kind;
  if (!kBefore.includes(note.name)) return std::nullopt;
  const std::string_view name = std::string_view(note.name).substr(kBefore.prefix.size());
  if (name == kFactor)
    return PlacementSetting{.kind = Kind::replication_factor, .value = note.value};
  const bool is_weight = kWeightOf.includes(name);
  const auto node = node_in_key(name, is_weight ? kWeightOf.prefix : kRackOf.prefix);
  if (!node) return std::nullopt;
  return PlacementSetting{
      .kind = is_weight ? Kind::weight : Kind::rack, .node = *node, .value = note.value};
}

bool is_of_nobody(const ClusterMap& map, const PlacementSetting& placement) {
  return placement.kind != PlacementSetting::Kind::replication_factor &&
         map.find(placement.node) == nullptr;
}

}  // namespace

// A source takes at least three words, and the record of a promotion has two.
bool follows_source(const ClusterMap& map) {
  return std::ranges::count(map.get(kSourceSetting).value_or(""), ' ') >= 2;
}

bool are_moves_paused(const ClusterMap& map) { return map.get(kMovesSetting) == kPaused; }

SetSetting pause_moves(bool is_paused) {
  return set_key(kMovesSetting, is_paused ? std::optional(kPaused) : std::nullopt);
}

uint32_t moves_per_second(const ClusterMap& map) {
  constexpr uint64_t kMost = kSlots;
  return static_cast<uint32_t>(std::min(map.get(kMoveRateSetting).value_or(0), kMost));
}

uint8_t weight_of(const ClusterMap& map, const Member& member) {
  const std::optional<uint64_t> configured = map.get(kWeightOf.of(member.number));
  const bool is_sound = configured && *configured > 0 && *configured <= kWeightMax;
  return is_sound ? static_cast<uint8_t>(*configured) : member.weight;
}

std::string rack_of(const ClusterMap& map, const Member& member) {
  return std::string(map.get(kRackOf.of(member.number)).value_or(member.rack));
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
  const auto key = kBefore.of(name_of(placement));
  if (map.has(key)) return std::nullopt;
  return set_key(key, present_value(map, placement));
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
    std::optional<PlacementSetting> placement = placement_in_note(setting);
    if (!placement || is_of_nobody(map, *placement)) continue;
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
    const std::optional<PlacementSetting> placement = placement_in_note(setting);
    if (!placement) continue;
    const bool is_over = present_value(map, *placement) != setting.value;
    if (!is_over && !is_of_nobody(map, *placement)) continue;
    changes.emplace_back(SetSetting{.name = setting.name, .value = std::nullopt});
  }
  std::ranges::move(forget_former_members(map, KeyLifetime::member), std::back_inserter(changes));
  return changes;
}

}  // namespace quoris::topology
