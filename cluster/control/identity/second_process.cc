#include "cluster/control/identity/second_process.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/planted.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/starts.h"

namespace quoris::control {

namespace {

std::optional<bus::Notice> refuse_second_process(const bus::PeerFacts& peer) {
  if (peer.connected == nullptr) return std::nullopt;
  const bus::Address& here = peer.connected->cluster_address;
  const bus::Address& there = peer.node.cluster_address;
  const bool is_same_address = here.port == there.port &&
                               (here.host.empty() || there.host.empty() || here.host == there.host);
  if (QUORIS_PLANTED("identity: processes are told apart by address")
          ? is_same_address || peer.began_here
          : peer.node.token() == peer.connected->token()) {
    return std::nullopt;
  }
  // This is usually a restart whose old link has yet to time out, so the peer retries soon.
  if (is_same_address) {
    return bus::Notice{
        .reason = bus::Refusal::not_ready,
        .text = fmt::format("another process of {} is still connected", peer.node.name)};
  }
  return bus::Notice{
      .reason = bus::Refusal::name_taken,
      .text = fmt::format(
          "{} is already running at {}; the process at {} uses a copy of its data directory",
          peer.node.name, format_host_port({.host = here.host, .port = here.port}),
          format_host_port({.host = there.host, .port = there.port}))};
}

}  // namespace

std::optional<bus::Notice> refuse_copy(const topology::ClusterMap& map,
                                       const bus::PeerFacts& peer) {
  const topology::Member* const member = map.find_identity(peer.node.identity);
  // A node that has yet to learn its number doesn't know its boot number's generation either.
  if (member == nullptr || peer.node.number == topology::kNoNode ||
      !topology::lacks_committed_start(map, *member,
                                       {.boot = peer.node.boot, .tokens = peer.node.tokens})) {
    return refuse_second_process(peer);
  }
  return bus::Notice{
      .reason = bus::Refusal::outdated,
      .text = fmt::format("{} has since run on another copy of this data directory", member->name)};
}

void drop_rumors_of_copies(const bus::Links& links, membership::Piggyback& piggyback) {
  std::erase_if(piggyback.opinions, [&links](const membership::Opinion& opinion) {
    const std::optional<bus::PeerId> peer = links.find(opinion.member);
    return peer && links.is_up(opinion.member, bus::LinkKind::control) &&
           topology::start_count(opinion.boot) > topology::start_count(links.facts(*peer)->boot) &&
           !QUORIS_PLANTED("identity: a rumor replaces a connected member");
  });
}

}  // namespace quoris::control
