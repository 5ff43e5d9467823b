// Control: what the bus asks and tells. Who may be here, who is there, what they say.
#include <fmt/format.h>

#include <algorithm>

#include "cluster/control/control.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/wishes.h"

namespace quoris::control {

using bus::Notice;
using bus::Refusal;
using topology::Member;

// --- who may be here ----------------------------------------------------------------------------

namespace {

// The member is connected here from another address: of two processes with the same data one was
// made from a copy, and the first is in possession. One that was killed and moves has no links.
std::optional<Notice> refuse_second(const bus::Links& links, const Member& member,
                                    const bus::NodeFacts& said) {
  if (!links.is_up(member.number, bus::LinkKind::control)) return std::nullopt;
  const std::optional<bus::PeerId> first = links.find(member.number);
  const bus::NodeFacts* facts = first ? links.facts(*first) : nullptr;
  if (facts == nullptr) return std::nullopt;
  const bus::Address& here = facts->cluster_address;
  const bus::Address& there = said.cluster_address;
  const bool is_same = here.port == there.port &&
                       (here.host.empty() || there.host.empty() || here.host == there.host);
  if (is_same) return std::nullopt;
  const auto text_of = [](const bus::Address& address) {
    return format_host_port({.host = address.host, .port = address.port});
  };
  return Notice{
      .reason = Refusal::name_taken,
      .text = fmt::format("node {} runs at {} already; this one, at {}, has a copy of its "
                          "data directory",
                          raw(member.number), text_of(here), text_of(there))};
}

// It would be given partitions, and keep nothing of them.
Notice refuse_older(const bus::PeerFacts& peer, std::string_view because) {
  return {.reason = Refusal::other_version,
          .text = fmt::format("{} runs an older version of quoris, which {}: start it with the "
                              "version that they run",
                              peer.node.name, because)};
}

std::optional<Notice> refuse_first_release(const topology::ClusterMap& map,
                                           const bus::PeerFacts& peer) {
  if (peer.version >= bus::kVersionAfterFirstRelease) return std::nullopt;
  if (topology::is_forming(map)) {
    return Notice{.reason = Refusal::not_ready,
                  .text = fmt::format("{} runs an older version of quoris, which can join only "
                                      "after the cluster has formed",
                                      peer.node.name)};
  }
  const std::string* const replicas = map.find_setting(topology::kMinReplicasSetting);
  if (replicas == nullptr || *replicas == "0") return std::nullopt;
  return refuse_older(peer, "would ignore the cluster's min-replicas-to-write");
}

}  // namespace

std::optional<Notice> Control::admit(const bus::PeerFacts& peer) {
  const bool knows_cluster = !file_.cluster_id.empty() && !peer.cluster_id.empty();
  if (knows_cluster && file_.cluster_id != peer.cluster_id) {
    return Notice{
        .reason = Refusal::other_data,
        .text = fmt::format(
            "this is cluster {} with id {}, but the data of {} belongs to the cluster with id {}",
            file_.cluster_name, file_.cluster_id, peer.node.name, peer.cluster_id)};
  }
  if (!map_.is_founded()) return std::nullopt;
  if (peer.version < needed_version_) {
    return refuse_older(
        peer, fmt::format("doesn't know {}, which the nodes of this cluster hold", held_));
  }
  if (std::optional<Notice> refusal = refuse_first_release(map_, peer)) return refusal;
  if (const Member* member = peers_.known_map().find_identity(peer.node.identity)) {
    if (peer.node.number != topology::kNoNode && peer.node.number != member->number) {
      return Notice{
          .reason = Refusal::other_data,
          .text = fmt::format("{} says that it is node {}, but the cluster map says {}",
                              peer.node.name, raw(peer.node.number), raw(member->number))};
    }
    if (!peer.began_here) {
      if (std::optional<Notice> refusal = refuse_second(links_, *member, peer.node)) return refusal;
    }
    // One that was called was found where the map says, or at a seed.
    peers_.note_address(*member, peer.node, host_of(peer.address));
    versions_[member->number] = peer.version;
    return std::nullopt;
  }
  // A member that this node has not heard of yet, or, for good, has no more to do with.
  if (peer.node.number >= map_.next_number) return std::nullopt;
  if (peer.node.number != topology::kNoNode) {
    // What is only in the log here lets in, and refuses nobody.
    if (map_.find_identity(peer.node.identity) != nullptr) return std::nullopt;
    if (const Member* holder = peers_.known_map().find(peer.node.number)) {
      return Notice{
          .reason = Refusal::removed,
          .text = fmt::format(
              "{} says that it is node {}, but that number belongs to {}, which has another data "
              "directory; start it with an empty data directory to let it in as a new node",
              peer.node.name, raw(holder->number), holder->name)};
    }
    return Notice{.reason = Refusal::removed,
                  .text = fmt::format("node {} was removed from the cluster; start it with an "
                                      "empty data directory to let it in again",
                                      raw(peer.node.number))};
  }
  return admit_newcomer(peer);
}

std::optional<Notice> Control::admit_newcomer(const bus::PeerFacts& peer) const {
  const int64_t limit = options_.clock_limit_us;
  const int64_t offset_us = against_cluster_time(peer.clock_offset_us);
  if (offset_us > limit || offset_us < -limit) {
    return Notice{
        .reason = Refusal::clock,
        .text = fmt::format(
            "the clock of {} differs from this node's by {} ms; at most {} ms are allowed",
            peer.node.name, offset_us / 1000, limit / 1000)};
  }
  const Member* holder = map_.find_name(peer.node.name);
  if (holder == nullptr || holder->state == topology::MemberState::down) return std::nullopt;
  return Notice{.reason = Refusal::name_taken,
                .text = fmt::format("{} is the id of another node, number {}, which is not down",
                                    peer.node.name, raw(holder->number))};
}

namespace {

// What refuses early has not said its name.
std::string_view who(const bus::RefusalReport& report) {
  return report.node.name.empty() ? std::string_view("the node") : report.node.name;
}

}  // namespace

void Control::on_refused(const bus::RefusalReport& report) {
  const bool is_true = !report.by_peer || report.proven || file_.secret.empty();
  if (is_true && !asked_seeds_.empty() && report.began_here &&
      report.notice.reason == Refusal::other_data) {
    return fatal(fmt::format(
        "{} at {} belongs to another cluster, and the data directory holds one of its own ({}, id "
        "{}): to join the other start with an empty directory, to go on start without --seed",
        who(report), report.address, map_.name, map_.id));
  }
  const bool is_believed = report.by_peer && (report.proven || file_.secret.empty());
  if (!is_believed) return;
  switch (report.notice.reason) {
    case Refusal::removed:
      // A member of the cluster says so when it is called.
      if (!report.began_here) break;
      has_left_ = has_left_ || is_leaving();
      has_departed_ = true;
      return fatal(has_left_ ? std::string(kHasLeft) : "the cluster says: " + report.notice.text);
    case Refusal::other_identity:
    case Refusal::other_data:
      if (!report.began_here) on_called_by_other_cluster(report);
      break;
    default:
      break;
  }
  if (phase_ != Phase::newcomer) return;
  if (std::exchange(last_refusal_, report.notice.text) == report.notice.text) return;
  parts_.log.write(LogLevel::warning, "not let in by {} at {}: {}", who(report), report.address,
                   report.notice.text);
}

// --- who is there -------------------------------------------------------------------------------

void Control::on_link_up(bus::PeerId peer, bus::LinkKind link) {
  if (link != bus::LinkKind::control) return;
  join_due_us_ = 0;
  if (const Member* member = peers_.member_of(peer)) {
    if (gossip_ != nullptr) gossip_->on_link_made(member->number, moment());
  } else {
    peers_.note_stranger(peer);
  }
}

void Control::on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason) {
  if (link != bus::LinkKind::control) return;
  peers_.forget_stranger(peer);
  arriving_maps_.erase(peer);
  const Member* member = peers_.member_of(peer);
  if (gossip_ == nullptr || member == nullptr) return;
  using bus::EndReason;
  const bool is_closed =
      reason == EndReason::gone || reason == EndReason::unreachable || reason == EndReason::refused;
  gossip_->on_link_lost(member->number,
                        is_closed ? membership::LinkLoss::closed : membership::LinkLoss::silent,
                        moment());
}

// Members to call, gossip's members, and what this node says of itself.
void Control::tell_bus() {
  bus::LocalNode local = links_.local();
  local.cluster = file_.cluster_name;
  local.cluster_id = file_.cluster_id;
  local.secret = file_.secret;
  local.facts.identity = parts_.identity;
  local.facts.number = number_;
  local.facts.boot = file_.boot;
  local.facts.name = file_.name;
  local.facts.client_address = {.host = host_, .port = file_.client_port};
  local.facts.cluster_address = {.host = host_, .port = file_.cluster_port};
  links_.set_local(std::move(local));

  std::vector<bus::Member> members;
  std::vector<membership::MemberSpec> specs;
  for (const Member& member : peers_.known_map().members) {
    specs.push_back({.number = member.number, .boot = member.boot});
    members.push_back({.number = member.number,
                       .identity = member.identity,
                       .address = peers_.address_of(member)});
  }
  links_.set_members(members);
  if (peers_.known_map().members.size() > 1) asked_seeds_.clear();
  links_.set_seeds(phase_ == Phase::newcomer ? file_.contacts : called_seeds_);
  if (gossip_ != nullptr) gossip_->set_members(specs, moment());
  adjust_time();
}

// --- what they say ------------------------------------------------------------------------------

namespace {

template <class T, class Variant>
inline constexpr bool kIsIn = false;
template <class T, class... Ts>
inline constexpr bool kIsIn<T, std::variant<Ts...>> = (std::same_as<T, Ts> || ...);

// Of several functions the one that takes the message.
template <class... Calls>
struct Handlers : Calls... {
  using Calls::operator()...;
};
template <class... Calls>
Handlers(Calls...) -> Handlers<Calls...>;

}  // namespace

Status Control::on_message(const bus::Sender& from, bus::Words words) {
  auto decoded = bus::Channel<ControlMessages>::decode(from, words);
  if (!decoded) return decoded.error();
  if (from.number == topology::kNoNode) peers_.note_stranger(from.peer);
  std::visit(Handlers{
                 [&](const JoinRequest& request) { on_join_request(from, request); },
                 [&](const JoinAnswer& answer) { on_join_answer(from, answer); },
                 [&](const Propose& proposal) { on_propose(from, proposal); },
                 [&](const ProposeAnswer& answer) { on_propose_answer(from, answer); },
                 [&](const LeaseRequest& request) { on_lease_request(from, request); },
                 [&](const LeaseGrant& grant) { on_lease_grant(from, grant); },
                 [&](const auto& message) { on_core_message(from, message); },
             },
             *decoded);
  return ok();
}

// Of gossip or of Raft.
template <class Message>
void Control::on_core_message(const bus::Sender& from, const Message& message) {
  if constexpr (kIsIn<Message, membership::Message>) {
    if (gossip_ != nullptr && from.number != topology::kNoNode) {
      gossip_->step(from.number, message, moment());
      if (std::same_as<Message, membership::Ack> || !time_.is_known()) adjust_time();
    }
  } else {
    static_assert(kIsIn<Message, raft::Message>);
    const NodeNumber node = peers_.number_of(from);
    // The lease is asked for in the packet that answers the heartbeat.
    if (std::same_as<Message, raft::Heartbeat>) lease_due_us_ = 0;
    if (raft_ != nullptr && node != topology::kNoNode) raft_->step(now_us(), node, message);
  }
}

}  // namespace quoris::control
