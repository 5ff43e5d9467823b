#include "cluster/control/identity/contacts.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/topology/healing.h"

namespace quoris::control {

namespace {

// Shorter: a restart of a member causes calls to addresses that other hosts may have by now.
// Longer: a forgotten node rejoins later.
constexpr uint64_t kSearchAfterUs = 3'000'000;

// No forgotten member is added to a node file with this many contacts.
constexpr size_t kRememberedContactsMax = 256;

HostPort cluster_address_of(const topology::Member& member) {
  return {.host = member.addresses.host, .port = member.addresses.cluster_port};
}

}  // namespace

void remember_forgotten(const Context& context, Self& self, const topology::ClusterMap& before) {
  if (QUORIS_PLANTED("identity: a forgotten member's address is lost")) return;
  const size_t known = self.file.contacts.size();
  for (const topology::Member& member : before.members) {
    if (context.map.find_identity(member.identity) != nullptr ||
        !topology::was_forgotten(context.map, member.number, member.boot)) {
      continue;
    }
    const HostPort address = cluster_address_of(member);
    // An invalid address would make the node file unreadable.
    if (self.file.contacts.size() < kRememberedContactsMax &&
        parse_host_port(format_host_port(address))) {
      self.file.add_contact(address);
    }
  }
  if (self.file.contacts.size() == known) return;
  if (const Status saved = self.save(context.env.disk); !saved) {
    context.log.write(LogLevel::notice, "cluster: cannot save a forgotten member's address: {}",
                      saved.error().message);
  }
}

void search_for_cluster(const Context& context, const HealthMonitor& monitor,
                        PeerDirectory& peers) {
  const std::vector<topology::Member>& members = peers.known_map().members;
  const auto is_lost = [&monitor](const topology::Member& member) {
    return monitor.unlinked_us(member.number) >= kSearchAfterUs;
  };
  if (std::ranges::none_of(members, is_lost) ||
      QUORIS_PLANTED("identity: a node calls only the members of its map")) {
    return;
  }
  QUORIS_REACHED("control: a node without a leader calls its contacts");
  std::vector<HostPort> addresses = context.self.file.contacts;
  for (const topology::Member& member : members) {
    if (is_lost(member)) addresses.push_back(cluster_address_of(member));
  }
  peers.call_seeds(addresses);
  peers.update_bus();
}

}  // namespace quoris::control
