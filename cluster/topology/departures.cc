#include "cluster/topology/departures.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/rejoin.h"

namespace quoris::topology {

namespace {

constexpr std::string_view kLeavingMark = "leaving";
constexpr std::string_view kVacatedMark = "vacated";
constexpr std::string_view kAbandonedMark = "abandoned";
constexpr std::string_view kReturnedMark = "returned";

std::string given_up_mark(const Member& member) {
  return fmt::format("given-up-{}", raw(member.changed));
}

// Empty: there is none.
std::string_view mark_of(const ClusterMap& map, NodeNumber node) {
  return map.get(kDepartureOf.of(node)).value_or("");
}

std::optional<MapChange> set_mark(const ClusterMap& map, NodeNumber node, std::string_view mark) {
  if (mark_of(map, node) == mark) return std::nullopt;
  return set_key(kDepartureOf.of(node), mark.empty() ? std::nullopt : std::optional(mark));
}

// A successor has taken the member's name.
bool is_superseded(const Member& member) { return member.name.find('#') != std::string::npos; }

bool is_down_and_departs(const Member& member) {
  return member.departs && member.state == MemberState::down;
}

// An empty node has taken the member's name, other than by a rejoin, and the member never returned.
bool has_lost_its_disk(const ClusterMap& map, const Member& member) {
  return is_down_and_departs(member) && is_superseded(member) &&
         mark_of(map, member.number) != kReturnedMark && !is_rejoining(map, member);
}

bool loss_needs_consent(const ClusterMap& map) {
  return map.get(kOnDataLossSetting).value_or(kContinueOnDataLoss) != kContinueOnDataLoss &&
         !QUORIS_PLANTED("loss: an empty namesake acts as FORCE");
}

}  // namespace

bool is_removed(const ClusterMap& map, const Member& member) {
  if (!is_down_and_departs(member)) return false;
  return is_superseded(member) || mark_of(map, member.number) != kLeavingMark;
}

bool is_given_up(const ClusterMap& map, const Member& member) {
  if (!is_down_and_departs(member)) return false;
  const std::string_view mark = mark_of(map, member.number);
  if (mark == kVacatedMark && QUORIS_PLANTED("healing: a vacated member is given up")) return true;
  return is_removed_by_force(map, member) ||
         (has_lost_its_disk(map, member) && (mark == kAbandonedMark || !loss_needs_consent(map)));
}

bool is_removed_by_force(const ClusterMap& map, const Member& member) {
  return is_down_and_departs(member) && mark_of(map, member.number) == given_up_mark(member);
}

bool is_vacated(const ClusterMap& map, const Member& member) {
  return member.departs && !is_superseded(member) && mark_of(map, member.number) == kVacatedMark;
}

MapChange mark_vacated(const ClusterMap& map, NodeNumber node) {
  return replace_key(map, kDepartureOf.of(node), kVacatedMark);
}

MapChange cancel_departure(const ClusterMap& map, const Member& member) {
  return SetDeparting{
      .member = {.number = member.number, .boot = member.boot, .version = map.version},
      .departs = false};
}

std::optional<MapChange> unmark_vacated(const ClusterMap& map, const Member& member) {
  if (member.departs || mark_of(map, member.number) != kVacatedMark) return std::nullopt;
  return replace_key(map, kDepartureOf.of(member.number), std::nullopt);
}

std::optional<MapChange> mark_leaving(const ClusterMap& map, NodeNumber node) {
  const Member* member = map.find(node);
  if (member == nullptr || is_superseded(*member)) return std::nullopt;
  return set_mark(map, node, kLeavingMark);
}

std::optional<MapChange> mark_removed(const ClusterMap& map, NodeNumber node) {
  const Member* member = map.find(node);
  const bool is_down = member != nullptr && member->state == MemberState::down;
  const std::string_view mark = mark_of(map, node);
  if (!is_down || (mark != kLeavingMark && mark != kVacatedMark)) return std::nullopt;
  return set_mark(map, node, {});
}

std::optional<MapChange> mark_given_up(const ClusterMap& map, NodeNumber node) {
  const Member* member = map.find(node);
  if (member == nullptr || !is_down_and_departs(*member)) return std::nullopt;
  return set_mark(map, node, given_up_mark(*member));
}

std::optional<MapChange> mark_abandoned(const ClusterMap& map, const Member& member) {
  if (!has_lost_its_disk(map, member) || is_given_up(map, member)) return std::nullopt;
  return replace_key(map, kDepartureOf.of(member.number), kAbandonedMark);
}

std::optional<MapChange> mark_returned(const ClusterMap& map, const Member& member) {
  if (!is_superseded(member)) return std::nullopt;
  return set_mark(map, member.number, kReturnedMark);
}

}  // namespace quoris::topology
