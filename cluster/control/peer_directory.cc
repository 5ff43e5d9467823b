#include "cluster/control/peer_directory.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "cluster/topology/map_change.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

using topology::Member;

namespace {

// True for a DNS name, as opposed to an IP address, which may pass to another machine.
bool is_name(std::string_view host) {
  const auto is_letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  return host.find(':') == std::string_view::npos && std::ranges::any_of(host, is_letter) &&
         !is_loopback(host);
}

}  // namespace

bool is_loopback(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || host == "localhost";
}

std::string host_of(const std::string& address) {
  const Result<HostPort> parsed = parse_host_port(address);
  return parsed ? parsed->host : std::string();
}

void PeerDirectory::send_relayed(NodeNumber to, const RelayedMessage& message) {
  const PeerHealth::Relay relay = context_.health.of(to).relay;
  const Relayed relayed{.from = context_.self.number,
                        .from_boot = context_.self.file.boot,
                        .to = to,
                        .to_boot = relay.boot,
                        .message = encode_fields(message)};
  static_cast<void>(bus::Channel<HealthMessages>(links_).send(relay.via, relayed));
}

void PeerDirectory::update_bus() {
  const Self& self = context_.self;
  bus::LocalNode local = links_.local();
  local.cluster = self.file.cluster_name;
  local.cluster_id = self.file.cluster_id;
  local.secret = link_secret(self.file.secret);
  local.lacks_secret = self.lacks_secret();
  local.alternate_secret = self.alternate_secret;
  local.facts.identity = self.identity;
  local.facts.number = self.number;
  local.facts.boot = self.file.boot;
  local.facts.tokens = self.file.tokens;
  local.facts.name = self.file.name;
  local.facts.client_address = {.host = self.host, .port = self.file.announced_port()};
  local.facts.cluster_address = {.host = self.host, .port = self.file.cluster_port};
  links_.set_local(std::move(local));

  std::vector<bus::Member> members;
  for (const Member& member : known_map().members) {
    members.push_back(
        {.number = member.number, .identity = member.identity, .address = address_of(member)});
  }
  links_.set_members(members);
  drop_removed_guests();
  topology::keep_members(versions_, known_map());
  topology::keep_members(moved_, known_map());
  if (members.size() > 1) is_alone_with_seeds_ = false;
  links_.set_seeds(context_.phase == Phase::joining ? self.file.contacts : seeds_);
  links_.set_vacant_seeds(vacant_seeds_.update(known_map()));
}

// --- uncommitted members ------------------------------------------------------------------------

void PeerDirectory::look_ahead(const raft::StoredState& stored) {
  ahead_ = map_;
  for (const raft::LogEntry& entry : stored.entries) {
    if (entry.index <= ahead_.version) continue;
    ahead_term_ = entry.term;
    std::optional<topology::MapChange> change;
    if (entry.kind == raft::EntryKind::command) change = topology::decode_change(entry.payload);
    if (change) {
      static_cast<void>(topology::apply(ahead_, entry.index, *change));
    } else {
      topology::skip(ahead_, entry.index);
    }
  }
}

void PeerDirectory::on_commit(const raft::LogEntry& entry) {
  if (entry.index > ahead_.version || entry.term <= ahead_term_) return;
  ahead_ = {};
  is_ahead_lost_ = true;
}

bool PeerDirectory::take_end_of_ahead(LogIndex before) {
  const bool has_caught_up = ahead_.version > before && ahead_.version <= map_.version;
  return std::exchange(is_ahead_lost_, false) || has_caught_up;
}

// --- identities ---------------------------------------------------------------------------------

const Member* PeerDirectory::member_of(bus::PeerId peer) const {
  const bus::NodeFacts* facts = links_.facts(peer);
  return facts == nullptr ? nullptr : known_map().find_identity(facts->identity);
}

NodeNumber PeerDirectory::number_of(const bus::Sender& from) const {
  if (from.number != topology::kNoNode) return from.number;
  const auto found = std::ranges::find_if(
      unlisted_, [&from](const auto& entry) { return entry.second == from.peer; });
  return found == unlisted_.end() ? topology::kNoNode : found->first;
}

void PeerDirectory::note_unlisted(bus::PeerId peer) {
  const bus::NodeFacts* facts = links_.facts(peer);
  if (facts != nullptr && facts->number != topology::kNoNode) unlisted_[facts->number] = peer;
}

void PeerDirectory::forget_unlisted(bus::PeerId peer) {
  std::erase_if(unlisted_, [peer](const auto& entry) { return entry.second == peer; });
}

// A node whose removal was not committed yet is admitted as a guest. It learns of the removal only
// from the refusal of its next connection.
void PeerDirectory::drop_removed_guests() {
  if (!map_.is_founded()) return;
  for (const auto& [number, peer] : std::map(unlisted_)) {
    const bus::NodeFacts* const facts = links_.facts(peer);
    if (facts == nullptr || map_.find_identity(facts->identity) != nullptr) continue;
    if (!topology::joins_later(map_, number, facts->boot)) links_.drop(peer);
  }
}

std::optional<bus::PeerId> PeerDirectory::find_unlisted(NodeNumber number) const {
  const auto found = unlisted_.find(number);
  return found == unlisted_.end() ? std::nullopt : std::optional(found->second);
}

// --- protocol versions --------------------------------------------------------------------------

bool PeerDirectory::speaks(NodeNumber member, uint16_t protocol) const {
  const auto version = versions_.find(member);
  return version != versions_.end() && version->second >= protocol;
}

bool PeerDirectory::has_seen_member_before(uint16_t protocol) const {
  return std::ranges::any_of(versions_, [&](const auto& version) {
    return version.second < protocol && map_.find(version.first) != nullptr;
  });
}

// --- addresses ----------------------------------------------------------------------------------

void PeerDirectory::note_address(const Member& member, const bus::NodeFacts& facts,
                                 const std::string& reached) {
  HostPort said{.host = facts.cluster_address.host, .port = facts.cluster_address.port};
  // `reached` is useless if it is a loopback address, and needless if the map has a DNS name. It
  // counts only after a restart that the map does not know yet: otherwise a member in several
  // networks would move with each connection.
  const bool counts =
      facts.boot > member.boot && !is_loopback(reached) && !is_name(member.addresses.host);
  if (said.host.empty() && counts) said.host = reached;
  if (said.host.empty()) said.host = member.addresses.host;
  const HostPort known{.host = member.addresses.host, .port = member.addresses.cluster_port};
  const bool is_there = said == known || said.port == 0 || facts.boot < member.boot;
  const auto moved = moved_.find(member.number);
  if (is_there ? moved == moved_.end() : moved != moved_.end() && moved->second == said) return;
  if (is_there) {
    moved_.erase(moved);
  } else {
    moved_[member.number] = std::move(said);
  }
  has_moved_ = true;
}

HostPort PeerDirectory::address_of(const Member& member) {
  HostPort known{.host = member.addresses.host, .port = member.addresses.cluster_port};
  const auto moved = moved_.find(member.number);
  if (moved == moved_.end()) return known;
  if (moved->second != known) return moved->second;
  moved_.erase(moved);
  return known;
}

void PeerDirectory::call_seeds(const std::vector<HostPort>& seeds) {
  seeds_ = seeds;
  is_alone_with_seeds_ = !seeds.empty();  // until update_bus() sees other members
}

bool PeerDirectory::stop_calling_seeds() {
  return known_map().members.size() > 1 && !std::exchange(seeds_, {}).empty();
}

}  // namespace quoris::control
