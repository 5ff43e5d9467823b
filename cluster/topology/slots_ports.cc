#include "cluster/topology/slots_ports.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

namespace {

// The value lists the fields of SlotsPorts in order: "7101 0 7201 0". Readers ignore further words.
std::string slots_ports_setting(NodeNumber member) {
  return fmt::format("{}{}", kSlotsPortsOf, raw(member));
}

// Removes the first word from `words`. A word that is not a port counts as 0.
uint16_t take_port(std::string_view& words) {
  const std::string_view word = words.substr(0, words.find(' '));
  words.remove_prefix(std::min(word.size() + 1, words.size()));
  const uint64_t port = parse_uint64(word).value_or(0);
  return static_cast<uint16_t>(port <= std::numeric_limits<uint16_t>::max() ? port : 0);
}

}  // namespace

SlotsPorts slots_ports_of(const ClusterMap& map, const Member& member) {
  const std::string* const value = map.find_setting(slots_ports_setting(member.number));
  if (value == nullptr) return {};
  std::string_view words = *value;
  SlotsPorts ports;
  for (uint16_t* port : {&ports.master, &ports.tls_master, &ports.replica, &ports.tls_replica}) {
    *port = take_port(words);
  }
  return ports;
}

SetSetting announce_slots_ports(NodeNumber member, const SlotsPorts& ports) {
  SetSetting change{.name = slots_ports_setting(member), .value = std::nullopt};
  if (ports == SlotsPorts()) return change;
  change.value =
      fmt::format("{} {} {} {}", ports.master, ports.tls_master, ports.replica, ports.tls_replica);
  return change;
}

bool has_slots_mode(const ClusterMap& map, NodeNumber member) {
  return map.find_setting(announce_slots_mode(member, false).name) != nullptr;
}

SetSetting announce_slots_mode(NodeNumber member, bool has_mode) {
  return {.name = fmt::format("{}{}", kSlotsModeOf, raw(member)),
          .value = has_mode ? std::optional<std::string>("yes") : std::nullopt};
}

bool serves_slots(const ClusterMap& map, const Member& member) {
  return has_slots_mode(map, member.number) || slots_ports_of(map, member) != SlotsPorts();
}

std::vector<MapChange> forget_slots_ports(const ClusterMap& map) {
  return forget_member_settings(map, kSlotsPortsOf);
}

}  // namespace quoris::topology
