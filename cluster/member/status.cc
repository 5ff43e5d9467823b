// The part of Member that reports the status of the bus, Raft, gossip and leases.
#include "cluster/member/status.h"

#include "base/units.h"
#include "cluster/control/control.h"
#include "cluster/member/gossiped_load.h"
#include "cluster/member/member.h"
#include "cluster/member/switchboard.h"
#include "cluster/topology/cluster_views.h"

namespace quoris::member {
namespace {

using membership::Health;

std::string_view name_of(raft::Role role) {
  switch (role) {
    case raft::Role::follower:
      return "follower";
    case raft::Role::pre_candidate:
      return "pre-candidate";
    case raft::Role::candidate:
      return "candidate";
    case raft::Role::leader:
      return "leader";
    case raft::Role::stopped:
      return "stopped";
  }
  return "unknown";
}

std::string_view raft_part(const raft::Raft* raft, NodeNumber number) {
  if (raft == nullptr) return "none";
  if (raft->configuration().is_voter(number)) return "voter";
  return raft->configuration().is_learner(number) ? "learner" : "none";
}

void show_redundancy(const membership::Redundancy& redundancy, MemberDetails& details) {
  details.spare_replicas = redundancy.spare;
  details.has_damaged_replicas = redundancy.is_damaged;
  details.is_interrupted = redundancy.is_interrupted;
}

size_t count_health(const membership::Gossip& gossip, Health health) {
  size_t count = 0;
  for (const membership::Member& member : gossip.members()) {
    count += member.standing.health == health ? 1 : 0;
  }
  return count;
}

}  // namespace

std::string_view name_of(DisplayState state) {
  switch (state) {
    case DisplayState::joining:
      return topology::state_name(topology::MemberState::joining);
    case DisplayState::alive:
      return topology::state_name(topology::MemberState::up);
    case DisplayState::suspect:
      return "SUSPECT";
    case DisplayState::down:
      return topology::state_name(topology::MemberState::down);
    case DisplayState::stale:
      return topology::state_name(topology::MemberState::stale);
    case DisplayState::leaving:
      return topology::state_name(topology::MemberState::leaving);
  }
  return "UNKNOWN";
}

DisplayState display_state(topology::MemberState state) {
  using topology::MemberState;
  switch (state) {
    case MemberState::joining:
      return DisplayState::joining;
    case MemberState::up:
      return DisplayState::alive;
    case MemberState::down:
      return DisplayState::down;
    case MemberState::stale:
      return DisplayState::stale;
    case MemberState::leaving:
      return DisplayState::leaving;
  }
  return DisplayState::down;
}

// --- members ------------------------------------------------------------------------------------

ClusterView Member::view() const {
  ClusterView view;
  if (!is_member()) {
    topology::Member self;
    self.identity = identity();
    self.name = name();
    self.boot = boot();
    const bus::NodeFacts& facts = switchboard_->bus().local().facts;
    self.addresses.client_port = facts.client_address.port;
    self.addresses.cluster_port = facts.cluster_address.port;
    self.program = control_->program();
    view.lone.members.push_back(std::move(self));
    view.statuses.push_back({.state = DisplayState::joining});
    return view;
  }
  view.shared = &map();
  view.self = number();
  view.leader = leader();
  for (const topology::Member& member : map().members) {
    const bool is_linked = member.number == view.self ||
                           switchboard_->bus().is_up(member.number, bus::LinkKind::control);
    const bool is_suspect =
        control::is_serving(member) &&
        control_->health().liveness(member.number) >= control::Liveness::suspect;
    const DisplayState state = is_suspect ? DisplayState::suspect : display_state(member.state);
    view.statuses.push_back({.state = state, .is_linked = is_linked});
  }
  return view;
}

MemberDetails Member::details(NodeNumber member) const {
  MemberDetails details{.raft = raft_part(control_->raft(), member)};
  const membership::Member* heard =
      control_->gossip() == nullptr ? nullptr : control_->gossip()->find(member);
  if (heard != nullptr) details.incarnation = raw(heard->standing.incarnation);
  details.is_loading = heard != nullptr && (heard->notes.flags & membership::Notes::kLoading) != 0;
  if (heard != nullptr && heard->load) details.load = gossiped_load::decode(*heard->load);
  if (member == number()) {
    details.lease_left_ms = control_->leases().left_us() / kUsPerMs;
    details.clock_offset_us = 0;
    details.round_trip_us = 0;
    details.map_version = raw(map().version);
    const control::LocalStatus& status = control_->status();
    details.behind = status.count_of(status.counts().behind);
    show_redundancy(status.counts().redundancy, details);
    return details;
  }
  if (heard != nullptr && heard->is_down()) details.down_us = control_->now_us() - heard->since_us;
  if (const auto left_us = control_->granted_left_us(member)) {
    details.lease_left_ms = *left_us / kUsPerMs;
  }
  if (const auto clock = control_->clock_of(member)) {
    details.clock_offset_us = clock->offset_us;
    details.round_trip_us = clock->rtt_us;
  }
  if (heard != nullptr && heard->notes_version > 0) {
    details.map_version = heard->notes.map_version;
    details.keys = heard->notes.keys;
    details.behind = heard->notes.behind();
    show_redundancy(heard->notes.redundancy(), details);
  }
  return details;
}

// --- links --------------------------------------------------------------------------------------

BusStats Member::channel() const {
  const bus::Bus& bus = switchboard_->bus();
  const std::vector<bus::LinkStatus> links = bus.links();
  BusStats shown{.connections = links.size() + bus.strangers(), .troubles = bus.troubles()};
  for (const bus::LinkStatus& link : links) shown.queued_bytes += link.queued_bytes;
  for (const bus::PeerStatus& peer : bus.peers()) {
    for (const bus::LinkCounters& link : peer.counters) {
      shown.sent += link.out.messages;
      shown.received += link.in.messages;
      shown.queue_full += link.queue_full;
    }
  }
  return shown;
}

std::vector<OpenLinkStatus> Member::open_links() const {
  std::vector<OpenLinkStatus> shown;
  for (const bus::LinkStatus& link : switchboard_->bus().links()) {
    if (link.state != bus::Connection::State::open) continue;
    shown.push_back({.identity = link.identity,
                     .began_here = link.began_here,
                     .open_for_us = link.open_for_us,
                     .queued_bytes = link.queued_bytes});
  }
  return shown;
}

// --- Raft and gossip ----------------------------------------------------------------------------

std::optional<RaftStatus> Member::raft() const {
  const raft::Raft* raft = control_->raft();
  if (raft == nullptr) return std::nullopt;
  const control::Statistics& figures = control_->figures();
  return RaftStatus{.role = name_of(raft->role()),
                    .term = raft->term(),
                    .leader = raft->leader(),
                    .commit_index = raft->commit_index(),
                    .applied_index = raft->applied_index(),
                    .durable_index = raft->durable_index(),
                    .last_index = raft->last_index(),
                    .log_bytes = control_->storage()->log_bytes(),
                    .voters = raft->configuration().voters,
                    .learners = raft->configuration().learners,
                    .lease_left_us = control_->leases().left_us(),
                    .elections_won = figures.elections_won,
                    .leases_granted = figures.leases_granted,
                    .leases_denied = figures.leases_denied,
                    .proposals = figures.proposals,
                    .proposals_refused = figures.proposals_refused};
}

std::optional<GossipStats> Member::gossip() const {
  const membership::Gossip* gossip = control_->gossip();
  if (gossip == nullptr) return std::nullopt;
  const membership::Gossip::Figures& figures = gossip->figures();
  return GossipStats{.members = gossip->members().size(),
                     .alive = count_health(*gossip, Health::alive),
                     .suspect = count_health(*gossip, Health::suspect),
                     .down = count_health(*gossip, Health::down),
                     .probes = figures.probes,
                     .probes_failed = figures.probes_failed,
                     .help_asked = figures.help_asked,
                     .accusations = figures.accusations,
                     .declared_down = figures.declared_down,
                     .refutations = figures.refutations,
                     .local_health = gossip->local_health(),
                     .news = gossip->news(),
                     .late = figures.late,
                     .late_us_max = control_->figures().late_us_max,
                     .malformed = figures.malformed + control_->figures().malformed,
                     .strangers = figures.strangers,
                     .stale_lives = figures.stale_lives,
                     .dropped = figures.dropped};
}

}  // namespace quoris::member
