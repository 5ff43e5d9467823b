#include "cluster/control/health/health_monitor.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/control/event_log.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/features.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

namespace {

// These are counted in probe rounds.
constexpr uint64_t kReportEveryRounds = 2;
constexpr uint64_t kReportLifeRounds = 8;
constexpr uint64_t kPadEveryRounds = 4;
constexpr uint64_t kWithoutMapRounds = 4;
constexpr uint64_t kTimelyEchoRounds = 3;
constexpr uint64_t kBypassRounds = 6;
constexpr uint64_t kSlowDiskLifeRounds = 4;

// The fsyncs that a timeout allows for: two in a row, each of which may wait for an earlier one.
constexpr uint64_t kFsyncsPerTimeout = 4;

// A node reports its own links as stuck earlier than its peers do, because a large message may
// block its control links at any moment.
constexpr uint64_t kSelfReportRounds = 2;

// Probes at a fixed period could always miss the periodic stalls of a node with a CPU quota. So a
// node with traffic delays its probes by a random time up to this.
constexpr uint64_t kProbeJitterUs = 100'000;

// Faster links are left out of reports, which keeps the reports of a healthy cluster short.
constexpr uint32_t kFastLinkUs = 1'000;

// More than a jumbo frame. A failed link has recovered only if large packets get through.
constexpr size_t kProbePaddingBytes = 10'000;

// An empty probe would not notice a lack of bandwidth, so probes grow with the link's messages up
// to this size. Larger probes detect milder shortages, but add to them.
constexpr size_t kProbeBytesMax = 4'096;
constexpr size_t kEthernetFrameBytes = 1'500;
constexpr uint32_t kPaddedRoundTripMaxUs = 50'000;

// Returns for how many rounds an fsync's duration is reported. A slow one counts only until the
// next would have ended. Otherwise two stalls of an idle disk would add up to a verdict.
uint64_t sync_sample_rounds(const Context& context, uint64_t sync_us) {
  if (sync_us < topology::degraded_latency_us(context.map)) return kHealthWindow;
  const uint64_t round_us = context.options.health.round_us(context.map.members.size());
  return std::min<uint64_t>(kHealthWindow, 1 + (kUsPerSecond + sync_us) / round_us);
}

}  // namespace

template <class Message>
void HealthMonitor::send(NodeNumber to, const Message& message) {
  static_cast<void>(bus::Channel<HealthMessages>(links_).send(to, message));
}

// --- a probe round -------------------------------------------------------------------------------

void HealthMonitor::run(const raft::Raft& raft, const membership::Gossip& gossip,
                        bool is_in_command) {
  const uint64_t now = context_.now_us();
  if (const std::optional<uint64_t> due_us = std::exchange(probes_due_us_, std::nullopt)) {
    probes_late_us_ = now - std::min(now, *due_us);
    send_probes(gossip);
  }
  if (now < round_due_us_) return;
  begin_round(raft, gossip, is_in_command);
  if (!has_traffic()) return send_probes(gossip);
  probes_due_us_ = now + context_.env.rng.below(kProbeJitterUs);
}

void HealthMonitor::begin_round(const raft::Raft& raft, const membership::Gossip& gossip,
                                bool is_in_command) {
  const topology::ClusterMap& known = directory_.known_map();
  const uint64_t now = context_.now_us();
  load_.add({.now_us = now,
             .cpu_us = context_.env.clock.thread_cpu_ns() / kNsPerUs,
             .late_us = std::max(now - round_due_us_, std::exchange(probes_late_us_, 0)),
             .is_in_command = is_in_command});
  // Rounds fall on the bus's ticks, so an idle node wakes up once for both.
  const uint64_t round_us = context_.options.health.round_us(known.members.size());
  round_due_us_ = now - now % round_us + round_us;
  ++round_;
  topology::keep_members(peers_, known);
  health_.keep_members(known);
  for (const topology::Member& member : known.members) {
    if (member.number == context_.self.number) continue;
    const auto [peer, is_new] = peers_.try_emplace(member.number);
    if (is_new || links_.is_up(member.number, bus::LinkKind::control)) peer->second.linked_us = now;
  }
  std::erase_if(reports_, [this](const auto& each) {
    if (each.first == context_.self.number) return false;
    const auto peer = peers_.find(each.first);
    return peer == peers_.end() || round_ > peer->second.report_round + kReportLifeRounds;
  });
  report();
  report_slow_disk();
  data_disk_wait_us_ = find_data_disk_wait_us();
  choose_routes(gossip);
  judge_.observe(context_.map, reports_, find_without_map(raft), now);
}

bool HealthMonitor::has_traffic() const {
  return std::ranges::any_of(peers_,
                             [](const auto& each) { return each.second.message_bytes > 0; });
}

// Small probes would not show that large packets are lost. So they fill a packet while this node
// has any traffic, and on the link to a member that lacks the map.
void HealthMonitor::send_probes(const membership::Gossip& gossip) {
  const bool is_in_use = has_traffic();
  for (auto& [member, peer] : peers_) {
    const membership::Member* const seen = gossip.find(member);
    const bool lacks_map = seen != nullptr && seen->notes.map_version < raw(context_.map.version);
    // Padding would add to the backlog of a link that is short of bandwidth.
    const LinkReport link = reports_[context_.self.number].link_to(member);
    const bool is_fast = !link.is_unresponsive && link.round_trip_us < kPaddedRoundTripMaxUs;
    const bool is_padded = lacks_map || (is_in_use && is_fast);
    probe(member, peer, is_padded ? kEthernetFrameBytes : 0);
  }
}

void HealthMonitor::report() {
  HealthReport own = load_.report();
  own.conditions = conditions_;
  own.room = room_;
  if (round_ <= syncs_.round + sync_sample_rounds(context_, syncs_.last_us)) {
    own.sync_us = static_cast<uint32_t>(std::min<uint64_t>(syncs_.last_us, kUnreachableUs));
    own.awaits_syncs = syncs_.are_awaited;
  }
  bool is_due = round_ % kReportEveryRounds == 0;
  for (auto& [member, peer] : peers_) {
    const bool is_up = links_.is_up(member, bus::LinkKind::data);
    if (!is_up) peer.meter.on_link_down();
    LinkReport link = peer.meter.report(member, context_.now_us());
    if (std::exchange(peer.is_bottleneck, false)) {
      link.round_trip_us = std::max(link.round_trip_us, kBottleneckRoundTripUs);
    }
    LinkState state = link.is_unresponsive ? LinkState::unresponsive : LinkState::responsive;
    if (link.round_trip_us == kStuckUs) state = LinkState::stuck;
    if (health_.of(member).link != state) is_due = true;
    health_.set_link(member, state);
    if (link.is_unresponsive || link.round_trip_us >= kFastLinkUs) own.links.push_back(link);
  }
  own.stuck_nodes = find_stuck_nodes(own.is_busy);
  if (is_due || own.stuck_nodes != reports_[context_.self.number].stuck_nodes) {
    for (const auto& [member, peer] : peers_) send(member, own);
  }
  reports_[context_.self.number] = std::move(own);
}

void HealthMonitor::report_slow_disk() {
  if (fsyncs_.steady_us() <= FsyncMeter::kFastUs ||
      !topology::supports(directory_.known_map(), topology::Feature::slow_disk_reports)) {
    return;
  }
  for (const auto& [member, peer] : peers_) send(member, SlowDisk{.fsync_us = fsyncs_.steady_us()});
}

uint64_t HealthMonitor::disk_wait_of(NodeNumber member) const {
  uint64_t fsync_us = member == context_.self.number ? fsyncs_.steady_us() : 0;
  if (const auto peer = peers_.find(member);
      peer != peers_.end() && round_ <= peer->second.slow_round + kSlowDiskLifeRounds) {
    fsync_us = peer->second.slow_fsync_us;
  }
  if (QUORIS_PLANTED("health: timeouts ignore slow disks")) return 0;
  return kFsyncsPerTimeout *
         (std::clamp(fsync_us, FsyncMeter::kFastUs, FsyncMeter::kSlowestUs) - FsyncMeter::kFastUs);
}

uint64_t HealthMonitor::disk_wait_us(const std::vector<NodeNumber>& group) const {
  std::vector<uint64_t> waits;
  for (const NodeNumber member : group) {
    if (reports_.contains(member)) waits.push_back(disk_wait_of(member));
  }
  std::ranges::sort(waits);
  return waits.empty() ? 0 : waits[std::min(group.size() / 2, waits.size() - 1)];
}

uint64_t HealthMonitor::find_data_disk_wait_us() const {
  const auto is_slow = [this](const auto& each) { return disk_wait_of(each.first) > 0; };
  if (std::ranges::none_of(reports_, is_slow)) return 0;
  uint64_t wait_us = 0;
  for (const topology::Partition& partition : context_.map.partitions) {
    wait_us =
        std::max({wait_us, disk_wait_of(partition.primary.node), disk_wait_us(partition.replicas)});
  }
  return wait_us;
}

template <class Predicate>
bool HealthMonitor::holds_for_most_peers(Predicate holds) const {
  size_t in_service = 0;
  size_t matching = 0;
  for (const auto& [member, peer] : peers_) {
    if (!topology::can_be_primary(context_.map, member)) continue;
    ++in_service;
    if (holds(member)) ++matching;
  }
  return 2 * matching > in_service;
}

// Only what a node says of itself is passed on, so the entry ends with that node's report.
std::vector<NodeNumber> HealthMonitor::find_stuck_nodes(bool is_busy) const {
  std::vector<NodeNumber> found;
  const auto is_idle = [this](NodeNumber member) {
    return peers_.at(member).meter.idle_probes() >= kSelfReportRounds;
  };
  if (!is_busy && holds_for_most_peers(is_idle)) found.push_back(context_.self.number);
  if (QUORIS_PLANTED("health: a report of stuck links is not passed on")) return found;
  for (const auto& [author, report] : reports_) {
    if (author != context_.self.number && report.lists_as_stuck(author)) found.push_back(author);
  }
  return found;
}

void HealthMonitor::probe(NodeNumber member, Peer& peer, size_t bytes_min) {
  if (!links_.is_up(member, bus::LinkKind::data)) return;
  const size_t queued = links_.queued_bytes(member, bus::LinkKind::data);
  if (queued < std::exchange(peer.queued_bytes, queued)) {
    peer.drained_round = round_;
    peer.meter.on_progress();
  }
  DataProbe message{.sent_us = context_.now_us()};
  message.padding.assign(std::max(peer.message_bytes, bytes_min), ' ');
  peer.message_bytes = peer.message_bytes * 7 / 8;
  const bool has_failed =
      health_.bypassed().contains(member) ||
      topology::degradation_of(context_.map, member) == topology::Degradation::unreachable;
  if (has_failed && round_ % kPadEveryRounds == 0) message.padding.assign(kProbePaddingBytes, ' ');
  peer.meter.on_probe(message.sent_us);
  send(member, message);
}

void HealthMonitor::choose_routes(const membership::Gossip& gossip) {
  const auto is_busy = [this](NodeNumber node) {
    const auto found = reports_.find(node);
    return found != reports_.end() && found->second.is_busy;
  };
  for (const auto& [member, peer] : peers_) {
    const bool was_bypassed = health_.bypassed().contains(member);
    const bool needs_relay = was_bypassed || health_.of(member).link != LinkState::responsive;
    const membership::Member* const seen = gossip.find(member);
    const NodeNumber via =
        needs_relay ? choose_relay(reports_, context_.self.number, member) : topology::kNoNode;
    if (seen == nullptr || via == topology::kNoNode) {
      health_.stop_relaying(member, Relaying::all);
      continue;
    }
    // A link that is working off a long queue is slow, but does not need to be replaced.
    const bool is_stalled =
        peer.meter.idle_probes() >= kBypassRounds ||
        (peer.meter.is_stalled() && round_ > peer.drained_round + kHealthWindow / 2);
    const bool bypasses =
        (is_stalled || was_bypassed) && !QUORIS_PLANTED("health: a stalled link is not bypassed");
    health_.set_relaying(member, bypasses ? Relaying::all : Relaying::control,
                         {.via = via, .boot = seen->standing.boot});
    if (!bypasses || was_bypassed) continue;
    const bool is_explained = is_busy(member) || is_busy(context_.self.number);
    context_.log.write(
        is_explained ? LogLevel::notice : LogLevel::warning,
        "cluster: the replication connection to {} is open, but no data gets through; relaying its "
        "traffic through another node. {}",
        name_for_log(context_.map, member),
        is_explained ? "A long command is the likely cause" : "Check the network and its MTU");
  }
}

std::set<NodeNumber> HealthMonitor::find_without_map(const raft::Raft& raft) {
  std::set<NodeNumber> found;
  const uint64_t probe_us = context_.options.health.probe_us;
  const uint64_t rounds = kWithoutMapRounds + raft.disk_wait_us() / probe_us;
  for (auto& [member, peer] : peers_) {
    const auto follower = raft.followers().find(member);
    if (follower == raft.followers().end()) {
      peer.match_round = round_;
      continue;
    }
    const LogIndex match = follower->second.match();
    if (std::exchange(peer.match, match) != match || match >= context_.map.version) {
      peer.match_round = round_;
    }
    const bool is_silent = context_.now_us() > follower->second.heard_us + rounds * probe_us;
    if (is_silent || round_ > peer.match_round + rounds) found.insert(member);
  }
  return found;
}

// --- messages ------------------------------------------------------------------------------------

void HealthMonitor::note_data(NodeNumber from, size_t bytes) {
  const auto peer = peers_.find(from);
  if (peer == peers_.end()) return;
  if (bytes > kProbePaddingBytes) peer->second.meter.on_progress();
  peer->second.message_bytes = std::clamp(bytes, peer->second.message_bytes, kProbeBytesMax);
}

void HealthMonitor::note_transfer(NodeNumber member) {
  if (QUORIS_PLANTED("large: a transfer counts as a slow link")) return;
  const auto peer = peers_.find(member);
  if (peer != peers_.end()) peer->second.meter.on_transfer();
}

void HealthMonitor::note_bottleneck(NodeNumber member) {
  const auto peer = peers_.find(member);
  if (peer != peers_.end()) peer->second.is_bottleneck = true;
}

void HealthMonitor::note_syncs(uint64_t count, uint64_t last_us, bool are_awaited) {
  if (count > syncs_.count) fsyncs_.add(last_us);
  syncs_ = {.count = count,
            .last_us = last_us,
            .round = count != syncs_.count ? round_ : syncs_.round,
            .are_awaited = are_awaited};
}

void HealthMonitor::set_room(std::optional<topology::RoomReport> own) {
  room_ = std::move(own);
  const auto last = reports_.find(context_.self.number);
  if (!room_ || last == reports_.end() || !context_.is_taking_part()) return;
  HealthReport& report = last->second;
  if (!topology::has_outgrown(report.room ? report.room->stored : 0, room_->stored)) return;
  report.room = room_;
  for (const auto& [member, peer] : peers_) send(member, report);
  links_.flush();
}

bool HealthMonitor::takes(bus::Words words) {
  return !words.empty() && bus::find_row(HealthMessages::kRows, words.front()) != nullptr;
}

Result<std::optional<HealthMonitor::Delivery>> HealthMonitor::on_message(
    const bus::Sender& from, bus::Words words, const membership::Gossip& gossip) {
  auto message = bus::Channel<HealthMessages>::decode(from, words);
  if (!message) return message.error();
  if (const auto* relayed = std::get_if<Relayed>(&*message)) {
    return on_relayed(from.number, *relayed, gossip);
  }
  if (auto* data_probe = std::get_if<DataProbe>(&*message)) {
    on_probe(from.number, std::move(*data_probe));
  } else if (const auto peer = peers_.find(from.number); peer != peers_.end()) {
    if (const auto* slow = std::get_if<SlowDisk>(&*message)) {
      peer->second.slow_fsync_us = slow->fsync_us;
      peer->second.slow_round = round_;
      return std::optional<Delivery>();
    }
    auto& received = std::get<HealthReport>(*message);
    if (std::max(received.links.size(), received.stuck_nodes.size()) > topology::kNodeNumberMax ||
        !std::ranges::is_sorted(received.links, {}, &LinkReport::peer)) {
      return Error{Errc::corrupt, "HEALTH has an invalid list of nodes"};
    }
    if (received.room && received.room->unusual.size() > topology::kUnusualReplicasMax) {
      return Error{Errc::corrupt, "HEALTH lists too many replicas"};
    }
    received.conditions.resize(std::min(received.conditions.size(), kReportedConditionsMax));
    peer->second.report_round = round_;
    reports_[from.number] = std::move(received);
  }
  return std::optional<Delivery>();
}

void HealthMonitor::on_probe(NodeNumber from, DataProbe message) {
  const bool is_echo = std::exchange(message.is_echo, true);
  if (!is_echo) send(from, message);
  const auto peer = peers_.find(from);
  if (peer == peers_.end()) return;
  const uint64_t now = context_.now_us();
  LinkMeter& meter = peer->second.meter;
  if (is_echo) {
    meter.on_echo(message.sent_us, now);
  } else {
    meter.on_peer_probe(message.sent_us, now);
  }
  // Either end may be the one that loses packets, so all links get repeated probes.
  if (meter.take_loss()) repeats_until_round_ = round_ + kHealthWindow;
  if (!is_echo) return;
  if (round_ < repeats_until_round_ && meter.may_repeat()) {
    send(from, DataProbe{.sent_us = message.sent_us});
  }
  const bool is_timely =
      now - message.sent_us < kTimelyEchoRounds * context_.options.health.probe_us;
  if (is_timely && message.padding.size() >= kProbePaddingBytes &&
      health_.bypassed().contains(from)) {
    health_.stop_relaying(from, Relaying::data);
    context_.log.write(LogLevel::notice,
                       "cluster: the direct replication connection to {} works again; its traffic "
                       "is no longer relayed",
                       name_for_log(context_.map, from));
  }
}

Result<std::optional<HealthMonitor::Delivery>> HealthMonitor::on_relayed(
    NodeNumber from, const Relayed& relayed, const membership::Gossip& gossip) {
  std::optional<Delivery> delivery;
  if (!peers_.contains(from)) return delivery;
  if (relayed.to != context_.self.number) {
    // Only the original sender's messages are forwarded, so there is one relay at most.
    if (relayed.from == from && peers_.contains(relayed.to)) send(relayed.to, relayed);
    return delivery;
  }
  // The sender may be a leader that this node's map lacks. It has no data link, so it must relay.
  const membership::Member* const sender = gossip.find(relayed.from);
  const bool is_current = peers_.contains(relayed.from)
                              ? sender != nullptr && relayed.from_boot >= sender->standing.boot
                              : !QUORIS_PLANTED("health: a leader that the map lacks is not heard");
  if (!is_current || relayed.to_boot != context_.self.file.boot) return delivery;
  std::optional<RelayedMessage> message = decode_fields<RelayedMessage>(relayed.message);
  if (!message) return Error{Errc::corrupt, "RELAYED holds no valid message"};
  delivery = Delivery{.from = relayed.from, .message = *std::move(message)};
  return delivery;
}

// --- queries -------------------------------------------------------------------------------------

bool HealthMonitor::has_stuck_links() const {
  const auto own = reports_.find(context_.self.number);
  return own != reports_.end() && own->second.lists_as_stuck(context_.self.number) &&
         holds_for_most_peers(
             [this](NodeNumber member) { return health_.of(member).link == LinkState::stuck; });
}

uint64_t HealthMonitor::unlinked_us(NodeNumber member) const {
  const auto peer = peers_.find(member);
  if (peer == peers_.end() || links_.is_up(member, bus::LinkKind::control)) return 0;
  return context_.now_us() - peer->second.linked_us;
}

std::optional<size_t> HealthMonitor::unreached_by(NodeNumber node) const {
  const auto found = reports_.find(node);
  if (found == reports_.end()) return std::nullopt;
  return static_cast<size_t>(
      std::ranges::count_if(found->second.links, [&](const LinkReport& link) {
        const Liveness liveness = health_.liveness(link.peer);
        return link.is_unresponsive && context_.map.find(link.peer) != nullptr &&
               (liveness == Liveness::alive || liveness == Liveness::suspect);
      }));
}

}  // namespace quoris::control
