// Bus: who the peers are, whose connection is whose, and what the owner and the log learn of it.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/bus/bus.h"

namespace quoris::bus {

namespace {

// A seed that can't be reached so often, for about a second, may be a node that starts as well.
constexpr uint32_t kQuietAttempts = 5;

// "node 3 (node3, 0f3a..., 127.0.0.1:8001)": what is known, printable.
std::string describe(const NodeFacts& facts, NodeNumber number, const std::string& address) {
  std::string text = raw(number) == 0 ? "a node" : fmt::format("node {}", raw(number));
  if (facts.identity.empty()) return fmt::format("{} at {}", text, address);
  return fmt::format("{} ({}, {}, {})", text, quote_for_display(facts.name), facts.identity,
                     address);
}

std::string_view why_no_answer(EndReason reason) {
  if (reason == EndReason::unreachable) return "it is unreachable";
  if (reason == EndReason::silent) return "the handshake timed out";
  if (reason == EndReason::gone) return "it closed the connection";
  return "it does not speak the cluster protocol";
}

// A replacement causes these refusals until its predecessor is down, or is no longer a member.
bool is_part_of_replacement(const Connection& connection, const LocalNode& local) {
  const std::string_view peer_cluster = connection.handshake().peer_cluster_id();
  const bool has_newcomer = local.cluster_id.empty() || peer_cluster.empty();
  const Refusal reason = connection.notice().reason;
  if (reason == Refusal::itself) return true;  // this node has its predecessor's address
  if (reason == Refusal::name_taken) return has_newcomer;
  return reason == Refusal::other_identity && (has_newcomer || peer_cluster == local.cluster_id);
}

// Of clocks that may read anything.
int64_t difference(int64_t a, int64_t b) {
  return static_cast<int64_t>(static_cast<uint64_t>(a) - static_cast<uint64_t>(b));
}

}  // namespace

Bus::Peer* Bus::find_peer(PeerId id) const {
  const auto found = peers_.find(id);
  return found == peers_.end() ? nullptr : found->second.get();
}

Bus::Peer* Bus::find_peer(const std::string& identity) const {
  const auto found = by_identity_.find(identity);
  return found == by_identity_.end() ? nullptr : find_peer(found->second);
}

Bus::Peer& Bus::peer_of(const std::string& identity) {
  if (Peer* known = find_peer(identity)) return *known;
  // The counter may wrap, while the first peers are still there.
  if (QUORIS_LIMIT("age: ids are near their end", false, last_peer_ == 1 && peers_.size() == 1))
    last_peer_ = UINT32_MAX - 1;
  ++last_peer_;
  while (last_peer_ == 0 || peers_.contains(PeerId{last_peer_})) ++last_peer_;
  const PeerId id{last_peer_};
  auto peer = std::make_unique<Peer>();
  peer->id = id;
  peer->facts.identity = identity;
  by_identity_.emplace(identity, id);
  return *peers_.emplace(id, std::move(peer)).first->second;
}

// --- members, seeds, guests -----------------------------------------------------------------

void Bus::set_members(const std::vector<Member>& members) {
  std::set<std::string> wanted;
  for (const Member& member : members) wanted.insert(member.identity);
  for (const auto& [id, peer] : peers_) {
    if (peer->member && !wanted.contains(peer->member->identity)) leave(*peer);
  }
  for (const Member& member : members) join(member);
  call_all();
}

void Bus::join(const Member& member) {
  QUORIS_ASSERT(raw(member.number) >= 1 && raw(member.number) <= kNodeNumberMax);
  if (member.identity == local_.facts.identity) return;
  Peer& peer = peer_of(member.identity);
  if (peer.member == member) return;
  const bool moved = peer.member && peer.member->address != member.address;
  if (peer.member) forget_number(peer);
  peer.member = member;
  by_number_[raw(member.number)] = &peer;
  for (const LinkKind kind : kLinkKinds) {
    PeerLink& link = peer.link(kind);
    if (moved && link.out != nullptr) link.out->end(EndReason::replaced);
    link.backoff = {};
    // What a guest could be sent over the link that it began ends here.
    refresh(peer, kind, EndReason::replaced);
  }
}

// Unless another has taken it over.
void Bus::forget_number(const Peer& peer) {
  Peer*& holder = by_number_[raw(peer.member->number)];
  if (holder == &peer) holder = nullptr;
}

void Bus::leave(Peer& peer) {
  forget_number(peer);
  peer.member.reset();
  close_links(peer, EndReason::dropped);
}

void Bus::close_links(Peer& peer, EndReason reason) {
  for (const LinkKind kind : kLinkKinds) {
    if (Connection* out = peer.link(kind).out.get()) out->end(reason);
    if (Connection* in = peer.link(kind).in.get()) in->end(reason);
  }
}

void Bus::drop(PeerId id) {
  Peer* peer = find_peer(id);
  if (peer != nullptr && !peer->member) close_links(*peer, EndReason::dropped);
}

void Bus::set_seeds(const std::vector<HostPort>& seeds) { replace_seeds(seeds, false); }

void Bus::set_vacant_seeds(const std::vector<HostPort>& seeds) { replace_seeds(seeds, true); }

void Bus::replace_seeds(const std::vector<HostPort>& seeds, bool are_vacant) {
  std::erase_if(seeds_, [&](Seed& seed) {
    if (seed.is_vacant != are_vacant) return false;
    if (std::ranges::find(seeds, seed.address) != seeds.end()) return false;
    if (seed.connection != nullptr) {
      // Its end finds no seed, so nothing is called again.
      ConnectionPtr connection = std::move(seed.connection);
      connection->end(EndReason::dropped);
      ended_.push_back(std::move(connection));
    }
    return true;
  });
  for (const HostPort& address : seeds) {
    const auto is_same = [&](const Seed& seed) {
      return seed.address == address && seed.is_vacant == are_vacant;
    };
    if (std::ranges::any_of(seeds_, is_same)) continue;
    seeds_.emplace_back().address = address;
    seeds_.back().is_vacant = are_vacant;
  }
  call_all();
}

std::optional<PeerId> Bus::find(NodeNumber number) const {
  if (raw(number) > kNodeNumberMax || by_number_[raw(number)] == nullptr) return std::nullopt;
  return by_number_[raw(number)]->id;
}

NodeNumber Bus::number_of(PeerId id) const {
  const Peer* peer = find_peer(id);
  return peer == nullptr ? NodeNumber{0} : peer->number();
}

const NodeFacts* Bus::facts(PeerId id) const {
  const Peer* peer = find_peer(id);
  return peer == nullptr ? nullptr : &peer->facts;
}

// --- which link carries messages ------------------------------------------------------------

Connection* Bus::sending(const Peer& peer, LinkKind kind) const {
  const PeerLink& link = peer.link(kind);
  if (link.out != nullptr && link.out->is_open()) return link.out.get();
  if (!peer.member && link.in != nullptr && link.in->is_open()) return link.in.get();
  return nullptr;
}

bool Bus::is_up(NodeNumber number, LinkKind link) const {
  const Peer* peer = raw(number) <= kNodeNumberMax ? by_number_[raw(number)] : nullptr;
  return peer != nullptr && sending(*peer, link) != nullptr;
}

bool Bus::is_responsive(NodeNumber number) const {
  if (!is_up(number, LinkKind::control)) return false;
  const uint64_t sent_ns =
      sending(*by_number_[raw(number)], LinkKind::control)->answered_heartbeat_ns();
  const uint64_t interval_ns = options_.heartbeat_us[index_of(LinkKind::control)] * kNsPerUs;
  return sent_ns != 0 && env_.clock.monotonic_ns() < sent_ns + 2 * interval_ns;
}

size_t Bus::queued_bytes(NodeNumber number, LinkKind link) const {
  return is_up(number, link) ? sending(*by_number_[raw(number)], link)->queued_bytes() : 0;
}

// Tells the owner if it is news. Another connection in place of the one before is a link that went
// down and up.
void Bus::refresh(Peer& peer, LinkKind kind, EndReason reason) {
  PeerLink& link = peer.link(kind);
  const Connection* now = sending(peer, kind);
  const uint64_t serial = now == nullptr ? 0 : now->serial();
  if (serial == link.up_serial) return;
  const bool was_up = link.up_serial != 0;
  link.up_serial = serial;
  if (was_up) owner_.on_link_down(peer.id, kind, reason);
  if (serial != 0 && link.up_serial == serial) owner_.on_link_up(peer.id, kind);
}

void Bus::on_room(Connection& connection) {
  const Peer* peer = find_peer(*connection.peer());
  if (peer != nullptr && sending(*peer, connection.link()) == &connection) {
    owner_.on_room(peer->id, connection.link());
  }
}

// --- links that open and end ----------------------------------------------------------------

std::optional<Notice> Bus::admit(Connection& connection) {
  const Handshake& handshake = connection.handshake();
  const NodeFacts& node = handshake.peer();
  const Peer* peer = find_peer(node.identity);
  const bool is_member = peer != nullptr && peer->member;
  if (!connection.began_here() && !is_member) {
    if (handshake.link() != LinkKind::control) {
      return Notice{Refusal::not_ready, "only members of the cluster may open this link"};
    }
    const auto guests =
        std::ranges::count_if(peers_, [](const auto& entry) { return !entry.second->member; });
    if (peer == nullptr && static_cast<size_t>(guests) >= options_.guests_max) {
      return Notice{Refusal::not_ready, "too many nodes are joining at once"};
    }
  }
  return owner_.admit(
      {.node = node,
       .cluster_id = handshake.peer_cluster_id(),
       .link = handshake.link(),
       .began_here = connection.began_here(),
       .version = handshake.version(),
       .clock_offset_us = difference(node.wall_us, connection.greeted_wall_us()),
       .address = connection.peer_address(),
       .connected = peer == nullptr ? nullptr : connected_process(*peer, connection)});
}

// The process that answers at a member's address wins against one that has only called: that link
// is left over from a power cut, or belongs to a copy that announces the original's address.
const NodeFacts* Bus::connected_process(const Peer& peer, const Connection& candidate) {
  const PeerLink& control = peer.link(LinkKind::control);
  if (control.out.get() == &candidate) return nullptr;
  for (const Connection* connection : {control.out.get(), control.in.get()}) {
    if (connection != nullptr && connection->is_open()) return &connection->handshake().peer();
  }
  return nullptr;
}

void Bus::close_links_of_other_processes(Peer& peer) {
  for (const PeerLink& link : peer.links) {
    for (Connection* connection : {link.out.get(), link.in.get()}) {
      if (connection != nullptr && connection->is_open() &&
          connection->handshake().peer().token() != peer.facts.token()) {
        connection->end(EndReason::replaced);
      }
    }
  }
}

void Bus::on_open(Connection& connection) {
  Peer& peer = peer_of(connection.handshake().peer().identity);
  // A restarted node is called back at once. Until then it would hear neither this leader nor this
  // voter, and a failover would wait for the backoff.
  if (peer.facts.boot != connection.handshake().peer().boot) {
    for (PeerLink& each : peer.links) each.backoff = {};
  }
  peer.facts = connection.handshake().peer();
  PeerLink& link = peer.link(connection.link());
  ++link.counters.connects;
  connection.count_into(link.counters);
  const bool first = !connection.peer();
  ConnectionPtr owned = first ? release(connection) : nullptr;
  connection.set_peer(peer.id);
  env_.log.write(LogLevel::verbose, "cluster: opened the {} connection {} {}",
                 name_of(connection.link()), connection.began_here() ? "to" : "from",
                 describe(peer.facts, peer.number(), connection.peer_address()));
  if (first) settle(peer, std::move(owned));
  close_links_of_other_processes(peer);
  refresh(peer, connection.link(), EndReason::replaced);
  call_companions(peer);
}

// Out of the strangers or the seeds.
Bus::ConnectionPtr Bus::release(Connection& connection) {
  for (Seed& seed : seeds_) {
    if (seed.connection.get() == &connection) return std::move(seed.connection);
  }
  const auto found = std::ranges::find(strangers_, &connection, &ConnectionPtr::get);
  QUORIS_ASSERT(found != strangers_.end());
  ConnectionPtr owned = std::move(*found);
  strangers_.erase(found);
  return owned;
}

// A connection whose peer has become known takes its place, or is one too many.
void Bus::settle(Peer& peer, ConnectionPtr connection) {
  PeerLink& link = peer.link(connection->link());
  ConnectionPtr& place = connection->began_here() ? link.out : link.in;
  if (connection->began_here()) {
    for (Seed& seed : seeds_) {
      if (seed.address == connection->target().address && !seed.is_vacant) seed.peer = peer.id;
    }
    if (place != nullptr && place->is_open()) {
      // Two seeds lead to the same node.
      connection->end(EndReason::replaced);
      ended_.push_back(std::move(connection));
      return;
    }
  }
  if (place != nullptr) place->end(EndReason::replaced);
  QUORIS_ASSERT(place == nullptr);
  place = std::move(connection);
}

void Bus::on_end(Connection& connection, EndReason reason) {
  log_end(connection, reason);
  if (reason == EndReason::refused) report_refusal(connection);
  const auto stranger = std::ranges::find(strangers_, &connection, &ConnectionPtr::get);
  if (stranger != strangers_.end()) {
    ended_.push_back(std::move(*stranger));
    strangers_.erase(stranger);
    return;
  }
  for (Seed& seed : seeds_) {
    if (seed.connection.get() != &connection) continue;
    set_back(seed.backoff, reason, connection);
    ended_.push_back(std::move(seed.connection));
    return;
  }
  Peer* peer = connection.peer() ? find_peer(*connection.peer()) : nullptr;
  if (peer == nullptr) return;
  PeerLink& link = peer->link(connection.link());
  if (link.out.get() == &connection) {
    set_back(link.backoff, reason, connection);
    ended_.push_back(std::move(link.out));
    for (Seed& seed : seeds_) {
      if (seed.peer == peer->id) seed.backoff = link.backoff;
    }
  } else if (link.in.get() == &connection) {
    ended_.push_back(std::move(link.in));
  } else {
    return;  // one too many, which never carried anything
  }
  refresh(*peer, connection.link(), reason);
  if (reason == EndReason::silent) end_companions(*peer, connection);
}

// The control link is served even while a long command runs: when it is silent, nobody is there.
void Bus::end_companions(Peer& peer, const Connection& silent) {
  if (silent.link() != LinkKind::control) return;
  for (const LinkKind kind : {LinkKind::data, LinkKind::bulk}) {
    PeerLink& link = peer.link(kind);
    Connection* companion = silent.began_here() ? link.out.get() : link.in.get();
    if (companion != nullptr) companion->end(EndReason::silent);
  }
}

// Between turns: nobody is inside a connection.
void Bus::sweep() {
  const auto is_ended = [](const Connection* connection) {
    return connection->state() == Connection::State::ended;
  };
  std::erase_if(ready_, is_ended);
  std::erase_if(dirty_, is_ended);
  ended_.clear();
  std::erase_if(peers_, [&](const auto& entry) {
    const Peer& peer = *entry.second;
    const bool linked = std::ranges::any_of(
        peer.links, [](const PeerLink& link) { return link.out != nullptr || link.in != nullptr; });
    if (peer.member || linked) return false;
    for (const PeerLink& link : peer.links) forgotten_troubles_.add(link.counters);
    by_identity_.erase(peer.facts.identity);
    return true;
  });
}

// --- the owner's and people's news ----------------------------------------------------------

bool Bus::may_log(const std::string& what) {
  return logged_.may_log(what, env_.clock.monotonic_ns());
}

void Bus::report_refusal(const Connection& connection) {
  RefusalReport report{.address = connection.peer_address(),
                       .link = connection.link(),
                       .node = connection.handshake().peer(),
                       .notice = connection.notice(),
                       .by_peer = connection.refused_by_peer(),
                       .proven = connection.refusal_is_proven(),
                       .began_here = connection.began_here(),
                       .cluster_id = connection.handshake().peer_cluster_id()};
  const bool is_routine = is_part_of_replacement(connection, local());
  const std::string what = fmt::format("{} {} {} {}", is_routine, report.by_peer,
                                       report.node.identity, report.notice.text);
  if (expected_identity(report.notice) != kNobodysIdentity && may_log(what)) {
    const std::string who = describe(report.node, connection.claimed_number(), report.address);
    const Refusal reason = report.notice.reason;
    // Both are part of a healthy start: a node is called before it has learned the members, and it
    // may be among its own seeds.
    if (reason == Refusal::not_ready || (reason == Refusal::itself && !connection.peer())) {
      env_.log.write(LogLevel::verbose, "No link with {} for now: {}", who,
                     quote_for_display(report.notice.text));
    } else if (is_routine) {
      env_.log.write(LogLevel::notice,
                     "No link with {} for now: {}. This is normal while a node is replaced", who,
                     quote_for_display(report.notice.text));
    } else {
      // The owner logs its own removal.
      env_.log.write(
          reason == Refusal::removed && report.by_peer ? LogLevel::verbose : LogLevel::warning,
          "{} {} in the cluster handshake: {}: {}. If both nodes should be members, "
          "check their cluster settings, versions and clocks",
          report.by_peer ? "Refused by" : "Refusing", who, name_of(reason),
          quote_for_display(report.notice.text));
    }
  }
  owner_.on_refused(report);
}

void Bus::log_end(const Connection& connection, EndReason reason) {
  if (!connection.was_open()) {
    // Whoever waits to be let in should hear why nothing comes of it.
    const auto seed = std::ranges::find_if(
        seeds_, [&](const Seed& each) { return each.connection.get() == &connection; });
    const bool is_told = reason == EndReason::refused || reason == EndReason::replaced ||
                         reason == EndReason::dropped;
    // A restarted member also calls its seeds as peers, and they close one of the two connections.
    const bool may_pass = reason == EndReason::unreachable || reason == EndReason::gone;
    const bool is_noted = seed != seeds_.end() && !seed->is_vacant && !is_told &&
                          (!may_pass || seed->backoff.attempts >= kQuietAttempts);
    const std::string& address = connection.peer_address();
    if (is_noted && may_log("seed " + address)) {
      // Seed lists outlive machines, and one seed is enough to find the cluster.
      const bool has_other_seed = std::ranges::any_of(
          seeds_, [&](const Seed& each) { return &each != &*seed && each.peer.has_value(); });
      env_.log.write(may_pass && has_other_seed ? LogLevel::notice : LogLevel::warning,
                     "The seed {} does not answer as a node: {}. Check that it is running, and "
                     "that the seed names its cluster port, not its client port",
                     address, why_no_answer(reason));
    }
    env_.log.topic(LogTopic::network,
                   "cluster: cannot open the {} connection with {}, will retry: {} {}",
                   name_of(connection.link()), connection.peer_address(), name_of(reason),
                   quote_for_display(connection.notice().text));
    return;
  }
  env_.log.write(LogLevel::verbose, "cluster: closed the {} connection {} {}: {}",
                 name_of(connection.link()), connection.began_here() ? "to" : "from",
                 describe(connection.handshake().peer(), connection.claimed_number(),
                          connection.peer_address()),
                 name_of(reason));
}

std::vector<LinkStatus> Bus::links() const {
  const uint64_t now_ns = env_.clock.monotonic_ns();
  std::vector<LinkStatus> all;
  for (const auto& [id, peer] : peers_) {
    for (const LinkKind kind : kLinkKinds) {
      for (const Connection* connection : {peer->link(kind).out.get(), peer->link(kind).in.get()}) {
        if (connection == nullptr) continue;
        const bool is_open = connection->is_open();
        all.push_back({.peer = id,
                       .number = peer->number(),
                       .identity = peer->facts.identity,
                       .name = peer->facts.name,
                       .link = kind,
                       .began_here = connection->began_here(),
                       .state = connection->state(),
                       .address = connection->peer_address(),
                       .open_for_us = is_open ? (now_ns - connection->opened_ns()) / kNsPerUs : 0,
                       .queued_bytes = connection->queued_bytes(),
                       .queued_messages = connection->queued_messages(),
                       .round_trip_us = connection->round_trip_us(),
                       .clock_offset_us = connection->clock_offset_us()});
      }
    }
  }
  return all;
}

std::vector<PeerStatus> Bus::peers() const {
  std::vector<PeerStatus> all;
  for (const auto& [id, peer] : peers_) {
    PeerStatus status{.peer = id, .number = peer->number(), .facts = peer->facts};
    for (const LinkKind kind : kLinkKinds) {
      status.counters[index_of(kind)] = peer->link(kind).counters;
    }
    all.push_back(std::move(status));
  }
  return all;
}

LinkTroubles Bus::troubles() const {
  LinkTroubles all = forgotten_troubles_;
  all.add(stranger_counters_);
  for (const auto& [id, peer] : peers_) {
    for (const PeerLink& link : peer->links) all.add(link.counters);
  }
  return all;
}

}  // namespace quoris::bus
