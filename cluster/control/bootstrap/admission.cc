#include "cluster/control/bootstrap/admission.h"

#include <fmt/format.h>

#include "base/planted.h"
#include "cluster/control/identity/second_process.h"
#include "cluster/topology/features.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

using bus::Notice;
using bus::Refusal;
using topology::Member;

std::optional<std::string> refuse_release(std::string_view name, std::string_view release) {
  using topology::Release;
  const std::string_view oldest = bus::release_of_version(bus::kProtocolVersions.min);
  if (Release::parse(release) >= Release::parse(oldest) ||
      QUORIS_PLANTED("control: a node of any release is admitted")) {
    return std::nullopt;
  }
  return fmt::format("{} has announced release {}; {}", name, release, bus::full_stop_advice());
}

std::optional<Notice> Admission::admit(const bus::PeerFacts& peer) {
  const NodeFile& file = context_.self.file;
  const topology::ClusterMap& map = context_.map;
  const bool knows_cluster = !file.cluster_id.empty() && !peer.cluster_id.empty();
  if (knows_cluster && file.cluster_id != peer.cluster_id) {
    return Notice{
        .reason = Refusal::other_data,
        .text = fmt::format(
            "this is cluster {} with id {}, but the data of {} belongs to the cluster with id {}",
            file.cluster_name, file.cluster_id, peer.node.name, peer.cluster_id)};
  }
  if (!map.is_founded()) return std::nullopt;
  if (const Member* member = peers_.known_map().find_identity(peer.node.identity)) {
    if (peer.node.number != topology::kNoNode && peer.node.number != member->number) {
      return Notice{
          .reason = Refusal::other_data,
          .text = fmt::format("{} says that it is node {}, but the cluster map says {}",
                              peer.node.name, raw(peer.node.number), raw(member->number))};
    }
    // Releases 0.6.0 and 0.7.0 speak the same protocol version, so only the map tells them apart.
    if (peer.version < bus::kProtocolVersions.max) {
      if (std::optional<std::string> why = refuse_release(member->name, member->program))
        return Notice{.reason = Refusal::other_version, .text = *std::move(why)};
    }
    if (std::optional<Notice> refusal = refuse_copy(map, peer)) return refusal;
    // If this node made the connection, it found the peer at its address in the map or at a seed.
    peers_.note_address(*member, peer.node, host_of(peer.address));
    peers_.note_version(member->number, peer.version);
    return std::nullopt;
  }
  // A peer with a number is either a member that this node has not heard of yet, or a removed one.
  if (peer.node.number != topology::kNoNode) {
    if (topology::joins_later(map, peer.node.number, peer.node.boot)) {
      if (map.find(peer.node.number) == nullptr) return std::nullopt;
      // Only a node that was itself removed can have missed the retirement of that number.
      return Notice{.reason = Refusal::not_ready, .text = "this node's cluster map is outdated"};
    }
    // An uncommitted log entry can admit a peer, but never refuses one.
    if (map.find_identity(peer.node.identity) != nullptr) return std::nullopt;
    if (topology::was_forgotten(map, peer.node.number, peer.node.boot)) {
      return Notice{.reason = Refusal::forgotten,
                    .text = "it was down for longer than forget-after"};
    }
    const Member* const holder = peers_.known_map().find(peer.node.number);
    if (holder != nullptr &&
        topology::generation_of(holder->boot) == topology::generation_of(peer.node.boot)) {
      return Notice{
          .reason = Refusal::removed,
          .text = fmt::format(
              "{} claims to be node {}, but that number belongs to {}, which has another data "
              "directory; start it with an empty data directory to join as a new node",
              peer.node.name, raw(holder->number), holder->name)};
    }
    return Notice{.reason = Refusal::removed,
                  .text = fmt::format(
                      "node {} was removed from the cluster, or replaced since this directory was "
                      "written; start it with an empty data directory to rejoin",
                      raw(peer.node.number))};
  }
  return admit_new_node(peer);
}

std::optional<Notice> Admission::admit_new_node(const bus::PeerFacts& peer) const {
  const int64_t limit = context_.options.clock_limit_us;
  const int64_t offset_us = time_.against_cluster_time(peer.clock_offset_us);
  if (offset_us > limit || offset_us < -limit) {
    return Notice{
        .reason = Refusal::clock,
        .text = fmt::format(
            "the clock of {} differs from this node's by {} ms; at most {} ms are allowed",
            peer.node.name, offset_us / 1000, limit / 1000)};
  }
  const Member* holder = context_.map.find_name(peer.node.name);
  if (holder == nullptr || holder->state == topology::MemberState::down) return std::nullopt;
  const bool is_running = holder->number == context_.self.number ||
                          links_.is_up(holder->number, bus::LinkKind::control);
  return Notice{.reason = is_running ? Refusal::name_in_use : Refusal::name_taken,
                .text = fmt::format("the node-id {} is already used by node {}, which is not down",
                                    peer.node.name, raw(holder->number))};
}

}  // namespace quoris::control
