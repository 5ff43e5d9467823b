#include "cluster/control/bootstrap/joining.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "base/conditions/table.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "base/text.h"
#include "cluster/control/bootstrap/admission.h"
#include "cluster/topology/map_check.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/split.h"

namespace quoris::control {

using topology::Member;

namespace {

// A piece of this size fits into a frame beside the other fields of an answer.
constexpr size_t kMapPieceMax = bus::kFrameBytesMax - 1024;

// New nodes compare this text, and all releases send it.
constexpr const char* kNoMemberYet = "the node that was asked is no member yet";
constexpr std::string_view kBootstrapAdvice =
    ". If the cluster is new, set bootstrap-expect and the same seeds on all nodes, or start one "
    "node without the `seed` setting";

Joiner::Progress not_admitted() { return std::optional<topology::ClusterMap>(); }

std::optional<JoinAnswer> check_join(const Context& context, const JoinRequest& request) {
  const topology::ClusterMap& map = context.map;
  const auto refuse = [](std::string why, bool is_final) {
    return JoinAnswer{.error = std::move(why), .is_final = is_final};
  };
  if (context.phase == Phase::joining || !map.is_founded()) {
    return refuse(kNoMemberYet, false);
  }
  if (auto why = refuse_release(request.newcomer.name, request.newcomer.program)) {
    return refuse(*std::move(why), true);
  }
  if (request.replication_factor != 0 && request.replication_factor != map.replication_wanted) {
    return refuse(fmt::format("the cluster's replication factor is {}, not {}",
                              map.replication_wanted, request.replication_factor),
                  true);
  }
  if (request.partitions != 0 && request.partitions != topology::partition_capacity(map)) {
    return refuse(fmt::format("the cluster has {} partitions, not {}",
                              topology::describe_partition_count(map), request.partitions),
                  true);
  }
  // The map would refuse it too, but each retry would cost a log entry.
  if (topology::is_splitting(map) && map.find_identity(request.newcomer.identity) == nullptr) {
    return refuse(std::string(topology::kJoinAwaitsSplit), false);
  }
  return std::nullopt;
}

}  // namespace

// --- the new node -------------------------------------------------------------------------------

// Any member can forward the request to the leader. All connected ones are asked, because one may
// be partitioned from the others.
void Joiner::ask() {
  QUORIS_ASSERT(context_.phase == Phase::joining);
  due_us_ = context_.now_us() + context_.options.join_retry_us;
  if (is_duplicate_ && !QUORIS_PLANTED("identity: a duplicate waits for its namesake to stop"))
    return;
  for (const bus::LinkStatus& link : links_.links()) {
    const bool is_open = link.state == bus::Connection::State::open &&
                         link.link == bus::LinkKind::control && link.began_here;
    if (!is_open) continue;
    warn_if_unanswered();
    static_cast<void>(channel_.send(link.peer, JoinRequest{.newcomer = self_.as_new_member(),
                                                           .reached_host = host_of(link.address),
                                                           .partitions = self_.file.partitions}));
  }
}

void Joiner::on_name_in_use(NodeNumber refuser) {
  // Both exceed what the link to a dead predecessor can cause before it times out.
  constexpr uint32_t kRefusalsMin = 5;
  constexpr uint64_t kRefusedUs = 8'000'000;
  const uint64_t now = context_.now_us();
  if (name_refusals_.empty()) first_name_refusal_us_ = now;
  if (++name_refusals_[refuser] < kRefusalsMin || now < first_name_refusal_us_ + kRefusedUs ||
      std::exchange(is_duplicate_, true)) {
    return;
  }
  const std::string cause = fmt::format("a running member has the node-id {}", self_.file.name);
  context_.conditions.raise(Condition::joining, cause);
  context_.log.write(
      LogLevel::warning,
      "cannot join the cluster: {}, so this node has stopped trying. Give it another "
      "node-id, or stop that member and then restart this node",
      cause);
}

Joiner::Progress Joiner::on_answer(const bus::Sender& from, const JoinAnswer& answer,
                                   bool may_bootstrap) {
  unanswered_since_us_.reset();
  if (answer.number != topology::kNoNode) return accept_map(from, answer.map);
  if (!answer.map.empty()) {
    std::string& arrived = arriving_maps_[from.peer];
    arrived += answer.map;
    const bool is_whole = answer.is_final || arrived.size() > topology::kMapBytesMax;
    return is_whole ? accept_map(from, std::exchange(arrived, {})) : not_admitted();
  }
  if (answer.is_final) due_us_ = context_.now_us() + context_.options.join_refused_us;
  const bool has_no_cluster = answer.error == kNoMemberYet;
  if (has_no_cluster && may_bootstrap) return not_admitted();
  if (answer.error.empty() || !is_new_refusal(answer.error)) return not_admitted();
  if (answer.error == topology::kJoinAwaitsSplit) {
    context_.log.write(LogLevel::notice, "cluster: waiting to join, because {}", answer.error);
  } else {
    context_.log.write(LogLevel::warning, "cannot join the cluster: {}{}", answer.error,
                       has_no_cluster ? kBootstrapAdvice : std::string_view());
  }
  return not_admitted();
}

// Once members have admitted a node, they answer only on their own links to its announced address.
void Joiner::warn_if_unanswered() {
  // Longer than a member waits for a leader before it refuses the request.
  constexpr uint64_t kPatienceUs = 10'000'000;
  if (!unanswered_since_us_) unanswered_since_us_ = context_.now_us();
  if (context_.now_us() < *unanswered_since_us_ + kPatienceUs || !is_new_refusal("no answer"))
    return;
  const topology::Addresses own = self_.as_new_member().addresses;
  context_.log.write(
      LogLevel::warning,
      "cannot join the cluster: a seed is connected, but no answer arrives. The members must be "
      "able to reach this node on port {} of {}. Check announce-host, port mappings and firewalls",
      own.cluster_port, own.host.empty() ? "the address that it connects from" : own.host);
}

// Takes this node's number from the map, and saves it before anything else happens.
Joiner::Progress Joiner::accept_map(const bus::Sender& from, std::string_view encoded_map) {
  QUORIS_ASSERT(context_.phase == Phase::joining);
  Result<topology::ClusterMap> map = topology::decode_map(encoded_map);
  const Member* self = map ? map->find_identity(self_.identity) : nullptr;
  if (self == nullptr) {
    ++context_.statistics.malformed;
    links_.drop(from.peer);
    return not_admitted();
  }
  arriving_maps_.clear();
  NodeFile file = self_.file;
  file.cluster_id = map->id;
  file.cluster_name = map->name;
  file.number = self->number;
  file.boot = topology::in_generation(file.boot, topology::generation_of(self->boot));
  if (file.boot != self_.file.boot)
    QUORIS_REACHED("control: a node joins after numbers were retired");
  // A node that was admitted before keeps the rack and weight that it had then.
  file.rack = self->rack;
  file.weight = self->weight;
  file.replication_factor = 0;
  file.partitions = 0;
  for (const Member& member : map->members) {
    if (member.number == file.number) continue;
    file.add_contact({.host = member.addresses.host, .port = member.addresses.cluster_port});
  }
  if (const Status kept = write_node_file(context_.env.disk, self_.directory, file); !kept) {
    return Error{kept.error().code,
                 "cannot save the cluster state received on joining: " + kept.error().message};
  }
  self_.file = std::move(file);
  self_.old_secret.reset();
  self_.number = self_.file.number;
  self_.host = self->addresses.host;
  return std::optional(std::move(map).value());
}

// --- the members --------------------------------------------------------------------------------

void JoinHandler::on_request(const bus::Sender& from, const JoinRequest& request) {
  const bus::NodeFacts* facts = links_.facts(from.peer);
  if (facts == nullptr || facts->identity != request.newcomer.identity) {
    ++context_.statistics.malformed;
    return;
  }
  if (const auto refusal = check_join(context_, request)) return refuse(from.peer, *refusal);
  if (!joining_.insert(request.newcomer.identity).second) return;
  topology::Newcomer newcomer = request.newcomer;
  if (newcomer.addresses.host.empty()) {
    for (const bus::LinkStatus& link : links_.links()) {
      if (link.peer == from.peer && !link.began_here) {
        newcomer.addresses.host = host_of(link.address);
      }
    }
  }
  // A new node from another machine knows a better address for this node than a loopback one.
  if (is_loopback(self_.host) && self_.file.announce_host.empty() &&
      topology::is_host(request.reached_host) && !is_loopback(request.reached_host)) {
    self_.host = request.reached_host;
  }
  propose_(
      topology::AddMember{.newcomer = std::move(newcomer)},
      [this, peer = from.peer, identity = request.newcomer.identity](const ProposalResult& result) {
        joining_.erase(identity);
        answer(peer, result);
      });
}

void JoinHandler::refuse(bus::PeerId guest, const JoinAnswer& refusal) {
  const bus::NodeFacts* facts = links_.facts(guest);
  if (facts == nullptr) return;
  if (refusal.is_final &&
      refused_.may_log(facts->identity + " " + refusal.error, context_.env.clock.monotonic_ns())) {
    context_.log.write(LogLevel::warning,
                       "cluster: refused the join request of {} ({}): {}. The cluster is "
                       "unchanged; if that node should join, correct the cause",
                       quote_for_display(facts->name), facts->identity, refusal.error);
  }
  static_cast<void>(channel_.send(guest, refusal));
}

void JoinHandler::answer(bus::PeerId guest, const ProposalResult& result) {
  JoinAnswer refusal;
  switch (result.kind) {
    case ProposalResult::Kind::applied:
      return send_map(guest, result.applied.number);
    case ProposalResult::Kind::refused:
      refusal.error = result.message;
      refusal.is_final = result.why == topology::Refusal::invalid ||
                         result.why == topology::Refusal::name_taken ||
                         result.why == topology::Refusal::no_number;
      break;
    case ProposalResult::Kind::unreachable:
      refusal.error = "the cluster has no leader now";
      break;
  }
  refuse(guest, refusal);
  links_.flush();
}

// If a piece is lost, the new node asks again.
void JoinHandler::send_map(bus::PeerId guest, NodeNumber number) {
  std::string map = topology::encode_map(context_.map);
  if (map.size() <= kMapPieceMax) {
    static_cast<void>(channel_.send(guest, JoinAnswer{.number = number, .map = std::move(map)}));
    return links_.flush();
  }
  for (size_t at = 0; at < map.size(); at += kMapPieceMax) {
    const JoinAnswer piece{.is_final = at + kMapPieceMax >= map.size(),
                           .map = map.substr(at, kMapPieceMax)};
    if (channel_.send(guest, piece) != bus::SendResult::sent) break;
  }
  links_.flush();
}

}  // namespace quoris::control
