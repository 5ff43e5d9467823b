#include "cluster/topology/slots_ports.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"

namespace quoris::topology {

namespace {

// Removes the first word from `words`. A word that is not a port counts as 0.
uint16_t take_port(std::string_view& words) {
  const std::string_view word = words.substr(0, words.find(' '));
  words.remove_prefix(std::min(word.size() + 1, words.size()));
  const uint64_t port = parse_uint64(word).value_or(0);
  return static_cast<uint16_t>(port <= std::numeric_limits<uint16_t>::max() ? port : 0);
}

}  // namespace

SlotsPorts slots_ports_of(const ClusterMap& map, const Member& member) {
  std::string_view words = map.get(kSlotsPortsOf.of(member.number)).value_or("");
  if (words.empty()) return {};
  SlotsPorts ports;
  for (uint16_t* port : {&ports.master, &ports.tls_master, &ports.replica, &ports.tls_replica}) {
    *port = take_port(words);
  }
  return ports;
}

SetSetting announce_slots_ports(NodeNumber member, const SlotsPorts& ports) {
  if (ports == SlotsPorts()) return set_key(kSlotsPortsOf.of(member), std::nullopt);
  return set_key(
      kSlotsPortsOf.of(member),
      fmt::format("{} {} {} {}", ports.master, ports.tls_master, ports.replica, ports.tls_replica));
}

bool has_slots_mode(const ClusterMap& map, NodeNumber member) {
  return map.has(kSlotsModeOf.of(member));
}

SetSetting announce_slots_mode(NodeNumber member, bool has_mode) {
  return set_flag(kSlotsModeOf.of(member), has_mode);
}

bool serves_slots(const ClusterMap& map, const Member& member) {
  return has_slots_mode(map, member.number) || slots_ports_of(map, member) != SlotsPorts();
}

}  // namespace quoris::topology
