#include "sim/check/map_checker.h"

#include <fmt/format.h>

#include "admin/cluster_wide/cluster_pause.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/host_identity.h"
#include "cluster/topology/losses.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/pins.h"
#include "cluster/topology/split.h"
#include "cluster/topology/starts.h"
#include "config/map_config.h"

namespace quoris::sim {

namespace {

// Nodes that lag further behind bring copies of their own.
constexpr uint64_t kMapsKept = 64;

template <class Value>
bool decodes_as(std::string_view bytes) {
  return topology::decode_key_value<Value>(bytes).has_value();
}

bool decodes(const topology::MapKeyRow& row, std::string_view bytes) {
  using namespace topology;  // the rows name its types
  static constexpr bool (*kDecoders[])(std::string_view) = {
#define QUORIS_KEY(constant, name, suffix, Value, owner, lifetime) &decodes_as<Value>,
#include "cluster/topology/map_keys.def"
#undef QUORIS_KEY
  };
  return kDecoders[&row - map_key_rows().data()](bytes);
}

// The simulator's own keys begin with "sim-".
Status check_keys(const topology::ClusterMap& map) {
  for (const auto& [key, value] : map.settings) {
    if (key.starts_with("sim-")) continue;
    const topology::MapKeyRow* const row = topology::find_map_key_row(key);
    if (row == nullptr) return Error{Errc::corrupt, "map_keys.def has no row for " + key};
    if (!decodes(*row, value)) return Error{Errc::corrupt, key + " doesn't decode"};
  }
  return ok();
}

Status check_lifetimes(const topology::ClusterMap& before, const topology::ClusterMap& after) {
  if (before.id != after.id) return ok();
  for (const topology::Setting& setting : before.settings) {
    if (after.has(setting.name)) continue;
    const topology::MapKeyRow* const row = topology::find_map_key_row(setting.name);
    if (row != nullptr && row->lifetime == topology::KeyLifetime::forever) {
      return Error{Errc::corrupt, setting.name + " was removed, although its lifetime is forever"};
    }
  }
  return ok();
}

}  // namespace

void MapChecker::on_turn(Machine& machine) {
  const control::Control* control = machine.control();
  if (control == nullptr || !control->map().is_founded()) return;
  const topology::ClusterMap& map = control->map();
  Seen& seen = seen_[machine.index()];
  const bool is_same_life = seen.life == machine.lives() && seen.map != nullptr;
  if (is_same_life && seen.map->version == map.version) return;
  const MapPtr before = is_same_life ? seen.map : nullptr;
  seen = {.life = machine.lives(), .map = take(machine, map, versions_[map.id])};
  if (before != nullptr) check_succession_of(machine, before, seen.map);
  note_newest(seen.map);
}

MapChecker::MapPtr MapChecker::take(Machine& machine, const topology::ClusterMap& map,
                                    Versions& versions) {
  const uint64_t hash = machine.control()->map_hash();
  const auto [known, is_new] =
      versions.try_emplace(map.version, Known{.hash = hash, .node = machine.index(), .map = {}});
  if (!is_new && known->second.hash != hash) {
    complain(fmt::format("{} us: {} and node {} have different maps of version {}",
                         world().now_us(), machine.name(), known->second.node + 1,
                         raw(map.version)));
  }
  if (!is_new && known->second.map != nullptr) return known->second.map;
  auto copy = std::make_shared<const topology::ClusterMap>(map);
  if (!is_new) return copy;
  Status sound = topology::check(map);
  if (sound) sound = check_keys(map);
  if (!sound) {
    complain(fmt::format("{} us: the map of {} at version {}: {}", world().now_us(), machine.name(),
                         raw(map.version), sound.error().message));
  }
  known->second.map = copy;
  const uint64_t last = raw(versions.rbegin()->first);
  if (last > kMapsKept) {
    const auto old = versions.lower_bound(LogIndex{last - kMapsKept});
    if (old != versions.begin()) std::prev(old)->second.map = nullptr;
  }
  return copy;
}

void MapChecker::check_succession_of(Machine& machine, const MapPtr& before, const MapPtr& after) {
  if (before->id == after->id && after->version < before->version) {
    complain(fmt::format("{} us: the map of {} went back from version {} to {}", world().now_us(),
                         machine.name(), raw(before->version), raw(after->version)));
    return;
  }
  if (!successions_.emplace(before->version, after->version).second) return;
  Status sound = topology::check_succession(*before, *after);
  if (sound) sound = check_lifetimes(*before, *after);
  if (sound) return;
  complain(fmt::format("{} us: the map of {} after version {}, at {}: {}", world().now_us(),
                       machine.name(), raw(before->version), raw(after->version),
                       sound.error().message));
}

void MapChecker::note_newest(const MapPtr& map) {
  if (newest_ != nullptr && (newest_->id != map->id || newest_->version >= map->version)) return;
  if (newest_ != nullptr) {
    for (const topology::Member& member : map->members) {
      const topology::Member* before = newest_->find(member.number);
      if (before == nullptr) ++figures_.joins;
      const bool was_down = before != nullptr && before->state == topology::MemberState::down;
      if (member.state == topology::MemberState::down && !was_down) ++figures_.downs;
    }
    for (const topology::Member& member : newest_->members) {
      if (map->find(member.number) == nullptr) ++figures_.leaves;
    }
  }
  newest_ = map;
  figures_.versions = raw(map->version);
}

}  // namespace quoris::sim
