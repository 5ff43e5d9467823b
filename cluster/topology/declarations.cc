#include "cluster/topology/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/split_policy.h"

namespace quoris::topology {

namespace {

using OwnedKeys = MapKeyFamily<OwnedDeclaration>;

std::optional<Declaration> read_owned(const ClusterMap& map, OwnedKeys keys, const Member& member) {
  std::optional<OwnedDeclaration> owned = map.get(keys.of(member.number));
  if (!owned || owned->identity != member.identity) return std::nullopt;
  return std::move(owned->values);
}

SetSetting write_owned(OwnedKeys keys, const Member& member, const Declaration& values) {
  return set_key(keys.of(member.number),
                 OwnedDeclaration{.identity = member.identity, .values = values});
}

bool would_prevent_split(const ClusterMap& map, const Setting& declared) {
  if (declared.name == kAutoSplitSetting) return declared.value == "no";
  if (declared.name == kKeyGroupsSetting) return declared.value != key_groups_of(map);
  if (declared.name != "replication-factor") return false;
  const int64_t factor = parse_int64(declared.value).value_or(0);
  return factor > map.replication_wanted &&
         factor >= std::ranges::count(map.members, false, &Member::departs);
}

// A name that was passed on repeatedly has several former holders. Returns the last one.
const Member* last_namesake(const ClusterMap& map, const Member& joiner) {
  const Member* last = nullptr;
  for (const Member& member : map.members) {
    if (successor_of(map, member) != &joiner) continue;
    if (last == nullptr || member.changed > last->changed) last = &member;
  }
  return last;
}

// Stands in for the declaration of a member that has announced none.
Declaration placement_given_at_join(const Member& member) {
  Declaration given;
  if (!member.rack.empty()) given.push_back({.name = "rack", .value = member.rack});
  if (member.weight != 1)
    given.push_back({.name = "weight", .value = fmt::to_string(member.weight)});
  return given;
}

}  // namespace

const std::string* declared_value(const Declaration& declaration, std::string_view name) {
  const auto found = std::ranges::find(declaration, name, &Setting::name);
  return found == declaration.end() ? nullptr : &found->value;
}

std::optional<Declaration> declaration_of(const ClusterMap& map, const Member& member) {
  return read_owned(map, kDeclaredBy, member);
}

std::optional<SetSetting> announce_declaration(const ClusterMap& map, const Member& member,
                                               const Declaration& declaration) {
  if (read_owned(map, kDeclaredBy, member) == declaration) return std::nullopt;
  return write_owned(kDeclaredBy, member, declaration);
}

bool awaits_declaration(const ClusterMap& map, const Member& member) {
  return map.has(kAdoptedSetting) && !declaration_of(map, member) &&
         map.settings.size() < kSettingsMax;
}

bool Adopted::has(const Setting& declared) const {
  return std::ranges::find(values, declared) != values.end();
}

std::optional<Adopted> adopted_in(const ClusterMap& map) { return map.get(kAdoptedSetting); }

std::optional<MapChange> record_adopted(const ClusterMap& map, const Adopted& next) {
  ReplaceSetting change = replace_key(map, kAdoptedSetting, next);
  if (change.value->size() > kSettingValueMax) return std::nullopt;
  return change;
}

Declaration adopted_placement(const ClusterMap& map, const Member& member) {
  return read_owned(map, kAdoptedFor, member)
      .value_or(Declaration{{.name = "rack", .value = member.rack},
                            {.name = "weight", .value = fmt::to_string(member.weight)}});
}

SetSetting record_placement(const Member& member, const Declaration& placement) {
  return write_owned(kAdoptedFor, member, placement);
}

std::vector<MapChange> inherit_placement(const ClusterMap& map, const Member& joiner) {
  std::vector<MapChange> changes;
  const Member* const former = last_namesake(map, joiner);
  if (former == nullptr || QUORIS_PLANTED("declared: a namesake inherits no rack")) return changes;
  const Declaration declared =
      declaration_of(map, joiner).value_or(placement_given_at_join(joiner));
  const Declaration inherited = adopted_placement(map, *former);
  Declaration record = adopted_placement(map, joiner);
  for (Setting& adopted : record) {
    const std::string* const last = declared_value(inherited, adopted.name);
    const std::string* const own = declared_value(declared, adopted.name);
    if (last == nullptr || (own != nullptr && *own != *last)) continue;
    adopted.value = *last;
    using Kind = PlacementSetting::Kind;
    const Kind kind = adopted.name == "rack" ? Kind::rack : Kind::weight;
    const PlacementSetting wanted{
        .kind = kind,
        .node = joiner.number,
        .value = present_value(map, {.kind = kind, .node = former->number})};
    if (present_value(map, wanted) != wanted.value) changes.push_back(change_to(wanted));
  }
  if (record != adopted_placement(map, joiner))
    changes.emplace_back(record_placement(joiner, record));
  return changes;
}

std::string declaration_against_split(const ClusterMap& map, bool is_automatic) {
  if (QUORIS_PLANTED("declared: a split ignores pending declarations")) return {};
  const Adopted adopted = adopted_in(map).value_or(Adopted());
  for (const Member& member : map.members) {
    for (const Setting& declared : declaration_of(map, member).value_or(Declaration())) {
      if (!would_prevent_split(map, declared) || adopted.has(declared)) continue;
      if (declared.name == kKeyGroupsSetting)
        return member.name + " is configured with key-groups that the cluster has not adopted";
      if (!is_automatic) continue;
      return fmt::format("{} is configured with {} {}", member.name, declared.name, declared.value);
    }
  }
  return {};
}

}  // namespace quoris::topology
