#include "cluster/member/faults.h"

#include <fmt/format.h>

#include "cluster/control/control.h"
#include "cluster/member/member.h"
#include "cluster/member/switchboard.h"
#include "cluster/topology/cluster_views.h"

namespace quoris::member {
namespace {

// Returns a peer's name for display, or its node number or identity if the name is unknown.
std::string name_of(const bus::PeerStatus& peer) {
  if (!peer.facts.name.empty()) return peer.facts.name;
  return peer.number == NodeNumber{0} ? peer.facts.identity : fmt::to_string(raw(peer.number));
}

// Returns the traffic of one peer and kind of link. Queue sizes include links still connecting.
TrafficStats traffic_of(const bus::PeerStatus& peer, bus::LinkKind kind,
                        const std::vector<bus::LinkStatus>& links) {
  TrafficStats traffic{.node = name_of(peer),
                       .number = peer.number,
                       .link = bus::name_of(kind),
                       .counters = peer.counters[index_of(kind)]};
  for (const bus::LinkStatus& link : links) {
    if (link.peer != peer.peer || link.link != kind) continue;
    traffic.open += link.state == bus::Connection::State::open ? 1 : 0;
    traffic.queued_messages += link.queued_messages;
    traffic.queued_bytes += link.queued_bytes;
  }
  return traffic;
}

// Returns a function from node numbers to names. REQUIRES: `map` outlives the function.
fault::NodeNamer namer_of(const topology::ClusterMap& map) {
  return [&map](NodeNumber node) {
    const topology::Member* member = map.find(node);
    return member == nullptr ? std::string() : member->name;
  };
}

}  // namespace

FaultStatus fault_status_of(const fault::FaultRules& rules, const fault::NodeNamer& namer,
                            const std::vector<bus::PeerStatus>& peers,
                            const std::vector<bus::LinkStatus>& links) {
  FaultStatus shown{.is_enabled = rules.is_enabled(), .is_failed = rules.is_failed()};
  for (const fault::FaultCommand& command : rules.commands()) {
    shown.rules.push_back(fault::format_fault(command, namer));
  }
  for (const bus::PeerStatus& peer : peers) {
    for (const bus::LinkKind kind : bus::kLinkKinds) {
      shown.links.push_back(traffic_of(peer, kind, links));
    }
  }
  return shown;
}

FaultStatus Member::faults() const {
  bus::Bus& bus = switchboard_->bus();
  return fault_status_of(bus.faults(), namer_of(map()), bus.peers(), bus.links());
}

Result<Member::FaultAnswer> Member::fault(std::span<const std::string_view> words) {
  const auto resolve = [this](std::string_view word) -> std::optional<NodeNumber> {
    const topology::Member* member = topology::find_member(map(), word);
    if (member == nullptr) return std::nullopt;
    return member->number;
  };
  const Result<fault::FaultCommand> command = fault::parse_fault(words, resolve, number());
  if (!command) return command.error();
  fault::FaultRules& rules = bus().faults();
  if (command->kind == fault::FaultCommand::Kind::status) {
    return FaultAnswer{.rule = {}, .status = faults()};
  }
  rules.apply(*command);
  return FaultAnswer{.rule = fault::format_fault(*command, namer_of(map())),
                     .status = std::nullopt};
}

}  // namespace quoris::member
