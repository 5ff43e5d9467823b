#include "cluster/control/control.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "base/assert.h"
#include "base/conditions/table.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/control/event_log.h"
#include "cluster/control/health/map_shortcut.h"
#include "cluster/control/identity/contacts.h"
#include "cluster/control/identity/copy_check.h"
#include "cluster/control/identity/directory_trust.h"
#include "cluster/control/identity/fork_alarm.h"
#include "cluster/control/identity/quarantine.h"
#include "cluster/control/identity/rejoin_judge.h"
#include "cluster/control/identity/roll_call.h"
#include "cluster/control/identity/second_process.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/control/newcomer_wait.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/starts.h"

namespace quoris::control {

namespace {

constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

// A timer that fires this late means that the loop stalled. Timers are accurate to about a
// millisecond, and shorter delays are harmless.
constexpr uint64_t kLateUs = 10'000;

// The longest time that a clean shutdown waits for other nodes to take over.
constexpr uint64_t kStopUs = 1'500'000;
constexpr uint64_t kShortStopUs = 600'000;  // in the simulator; see Node::seal()

// Retry interval for writes that the disk has refused. Shorter: this node can vote again sooner.
// Longer: less load on a full or broken disk.
constexpr uint64_t kStorageRetryUs = 1'000'000;

template <class T, class Variant>
inline constexpr bool kIsIn = false;
template <class T, class... Ts>
inline constexpr bool kIsIn<T, std::variant<Ts...>> = (std::same_as<T, Ts> || ...);

}  // namespace

// --- startup -------------------------------------------------------------------------------------

Control::Control(const Parts& parts, const Options& options, const StartConfig& config)
    : options_(options),
      self_{.directory = parts.directory, .identity = parts.identity, .program = parts.program},
      context_{.env = parts.env,
               .log = parts.log,
               .options = options_,
               .self = self_,
               .phase = phase_,
               .map = map_,
               .health = health_,
               .statistics = statistics_,
               .conditions = conditions_},
      links_(parts.links),
      on_fatal_(parts.on_fatal),
      forming_(context_, peers_, status_, config.shares_data),
      bootstrap_(context_, self_, map_, links_, peers_, forming_, config),
      copy_check_(std::make_unique<CopyCheck>(context_, config.bind_host)),
      roll_call_(std::make_unique<RollCall>(context_, links_, peers_)),
      fork_alarm_(std::make_unique<ForkAlarm>(context_)) {
  announcer_.set_host_identity(config.host);
  announcer_.set_declaration(config.declaration);
}

Control::~Control() { context_.env.timers.cancel(timer_); }

Result<std::unique_ptr<Control>> Control::open(const Parts& parts, const Options& options,
                                               const StartConfig& config) {
  std::unique_ptr<Control> control(new Control(parts, options, config));
  if (config.mode.is_quarantine()) {
    control->quarantine_ = std::make_unique<Quarantine>(control->context_, control->self_,
                                                        parts.links, control->peers_);
    if (Status loaded = control->quarantine_->load(config); !loaded) return loaded.error();
    return control;
  }
  Bootstrap::Progress state = control->bootstrap_.load(*control, control->storage_);
  if (!state) return state.error();
  if (*state) control->make_member(std::move(**state));
  return control;
}

// Starts Raft and gossip.
void Control::make_member(raft::StoredState state) {
  QUORIS_ASSERT(phase_ == Phase::joining);
  QUORIS_ASSERT(self_.number != topology::kNoNode);
  raft::Options raft_options = options_.raft;
  raft_options.self = self_.number;
  raft_options.bytes_kept = std::min(raft_options.bytes_kept, options_.log_bytes_min / 2);
  raft_ = std::make_unique<raft::Raft>(raft_options, std::move(state), context_.env.rng, now_us());
  raft_history_.open(context_, *raft_);
  gossip_ = std::make_unique<membership::Gossip>(
      membership::MemberSpec{.number = self_.number, .boot = self_.file.boot}, options_.gossip,
      context_.env.rng, time_.moment());
  health_.attach(*gossip_);
  proposals_.own().begin_boot(self_.file.boot);
  leases_.begin_boot();
  phase_ = Phase::member;
  context_.conditions.clear(Condition::joining);
}

void Control::start() {
  QUORIS_ASSERT(phase_ == Phase::joining || phase_ == Phase::member);
  forming_.start_listening();
  update_peers();
  publish_notes();
  warn_if_two_members(context_);
  update_newcomer_wait(context_);
  // Applying entries now may cause a fatal error. The breath defers on_fatal to the first turn.
  begin_breath();
  pump();
  end_breath();
}

void Control::check_for_original(Transport& transport, std::function<void()> start_bus) {
  copy_check_->run(transport, peers_.known_map(), [this, call = std::move(start_bus)] {
    roll_call_->begin();
    call();
  });
}

Status Control::add_seed(const HostPort& seed) {
  if (phase_ != Phase::joining) {
    return Error{Errc::unsupported,
                 fmt::format("this node is already a member of the cluster {}", map_.name)};
  }
  self_.file.add_contact(seed);
  update_peers();
  return ok();
}

// Runs one step of Bootstrap, and starts as a member if that step has completed it.
void Control::advance_bootstrap(const std::function<Bootstrap::Progress()>& step) {
  if (phase_ != Phase::joining || is_quarantined()) return;
  const topology::ClusterMap before = map_;
  Bootstrap::Progress state = step();
  if (!state) return fatal(state.error().message);
  if (!*state) return;
  // Reconnect with the new number. A member that learns of this node later would treat the old
  // links as a non-member's, and could not follow this node if it is the leader by then.
  for (const bus::LinkStatus& link : links_.links()) {
    if (link.number == topology::kNoNode) links_.drop(link.peer);
  }
  make_member(std::move(**state));
  map_changed(before);
}

// --- events of the bus --------------------------------------------------------------------------

std::optional<bus::Notice> Control::admit(const bus::PeerFacts& peer) {
  if (auto former = second_cluster_.refuse_former_member(peer)) return former;
  std::optional<bus::Notice> refusal = admission_.admit(peer);
  if (!refusal) bootstrap_.seeds().on_admitted(peer);
  return refusal;
}

void Control::on_refused(const bus::RefusalReport& report) {
  const bool is_trusted =
      !report.by_peer || report.proven || link_secret(self_.file.secret).empty();
  if (is_quarantined()) {
    if (is_trusted) quarantine_->on_refused(report);
    return;
  }
  // Only the answer to a connection that this node made can remove it.
  const bool is_answer = is_trusted && report.by_peer && report.began_here;
  if (is_answer && report.notice.reason == bus::Refusal::removed) {
    return depart("refused by the cluster: " + report.notice.text);
  }
  if (is_answer && raft_ != nullptr && leases_.left_us() == 0) {
    if (report.notice.reason == bus::Refusal::forgotten) {
      return restart(StartMode::Kind::forgotten, report.notice.text);
    }
    if (report.notice.reason == bus::Refusal::outdated && !leases_.first_map() &&
        !QUORIS_PLANTED("restore: one refusal is ignored")) {
      return restart(StartMode::Kind::outdated, report.notice.text);
    }
  }
  if (is_trusted) fork_alarm_->on_refused(report);
  roll_call_->on_refused(report);
  if (is_answer && second_cluster_.on_refused(report) && !leases_.first_map()) {
    return restart(StartMode::Kind::diverged, report.notice.text);
  }
  peers_.on_refused(report);
  fatal_if_failed(bootstrap_.on_refused(report, is_trusted));
  if (is_trusted && forming_.is_claim(report)) {
    restart(StartMode::Kind::claimed,
            fmt::format("it has created a cluster from an empty data directory, but {} at {} "
                        "belongs to another cluster, which has a member at this address",
                        report.node.name, report.address));
  }
}

void Control::on_link_up(bus::PeerId peer, bus::LinkKind link) {
  if (link != bus::LinkKind::control) return;
  context_.conditions.clear(Condition::no_majority);
  bootstrap_.joiner().ask_soon();
  if (const topology::Member* member = peers_.member_of(peer)) {
    health_.stop_relaying(member->number, Relaying::control);
    if (gossip_ != nullptr) gossip_->on_link_made(member->number, time_.moment());
  } else {
    peers_.note_unlisted(peer);
  }
}

void Control::on_link_down(bus::PeerId peer, bus::LinkKind link, bus::EndReason reason) {
  if (link != bus::LinkKind::control) return;
  peers_.forget_unlisted(peer);
  bootstrap_.joiner().on_link_down(peer);
  bootstrap_.seeds().on_link_down(peer);
  const topology::Member* member = peers_.member_of(peer);
  if (gossip_ == nullptr || member == nullptr) return;
  using bus::EndReason;
  const bool is_closed =
      reason == EndReason::gone || reason == EndReason::unreachable || reason == EndReason::refused;
  gossip_->on_link_lost(member->number,
                        is_closed ? membership::LinkLoss::closed : membership::LinkLoss::dropped,
                        time_.moment());
}

Status Control::on_message(const bus::Sender& from, bus::Words words) {
  if (HealthMonitor::takes(words)) return on_health_message(from, words);
  auto decoded = bus::Channel<ControlMessages>::decode(from, words);
  if (!decoded) return decoded.error();
  if (from.number == topology::kNoNode) peers_.note_unlisted(from.peer);
  std::visit([&](const auto& message) { dispatch(from, message); }, *decoded);
  return ok();
}

Status Control::on_health_message(const bus::Sender& from, bus::Words words) {
  if (!context_.is_taking_part()) return ok();
  const auto relayed = monitor_.on_message(from, words, *gossip_);
  if (!relayed) return relayed.error();
  if (!*relayed) return ok();
  const NodeNumber sender = (*relayed)->from;
  const std::optional<bus::PeerId> member = links_.find(sender);
  const std::optional<bus::PeerId> peer = member ? member : peers_.find_unlisted(sender);
  if (!peer) return ok();
  const bus::Sender origin{.peer = *peer, .number = member ? sender : topology::kNoNode};
  std::visit([&](const auto& message) { dispatch(origin, message); }, (*relayed)->message);
  return ok();
}

void Control::on_rejoin_query(const bus::Sender& from, const RejoinQuery& query) {
  if (phase_ != Phase::member) return;
  if (query.name.ends_with(claimed_suffix(self_.file.cluster_id)) &&
      !QUORIS_PLANTED("control: a claim stops only the founder")) {
    return restart(StartMode::Kind::claimed,
                   "its cluster was created from an empty data directory, at the address of "
                   "another cluster's member");
  }
  fork_alarm_->on_query(query);
  const membership::Member* const seen = gossip_->find(query.number);
  const uint64_t down_us =
      seen != nullptr && seen->is_down() ? context_.now_us() - seen->since_us : 0;
  const RejoinVerdict verdict = judge_rejoin(map_,
                                             {.number = self_.number,
                                              .leader = leader(),
                                              .has_lease = leases_.left_us() > 0,
                                              .behind = status_.counts().behind,
                                              .down_us = down_us,
                                              .is_loading = status_.must_load_first()},
                                             query);
  if (verdict.change) propose(*verdict.change, [](const ProposalResult& /*result*/) {});
  static_cast<void>(bus::Channel<ControlMessages>(links_).send(from.peer, verdict.answer));
}

template <class Message>
void Control::dispatch(const bus::Sender& from, const Message& message) {
  if constexpr (std::same_as<Message, JoinRequest>) {
    join_handler_.on_request(from, message);
  } else if constexpr (std::same_as<Message, JoinAnswer>) {
    advance_bootstrap([&] { return bootstrap_.on_join_answer(from, message); });
  } else if constexpr (std::same_as<Message, SeedQuery>) {
    if (phase_ != Phase::over) bootstrap_.seeds().on_query(from, message);
  } else if constexpr (std::same_as<Message, SeedAnswer>) {
    bootstrap_.seeds().on_answer(from, message);
  } else if constexpr (std::same_as<Message, RejoinQuery>) {
    on_rejoin_query(from, message);
  } else if constexpr (std::same_as<Message, RejoinAnswer>) {
    if (is_quarantined()) quarantine_->on_answer(from, message);
  } else if constexpr (std::same_as<Message, RollCallMessage>) {
    if (raft_ != nullptr) roll_call_->on_message(peers_.number_of(from), message, *raft_);
  } else if constexpr (std::same_as<Message, Propose>) {
    if (raft_ != nullptr) proposals_.on_propose(from, message, *raft_);
  } else if constexpr (std::same_as<Message, ProposeAnswer>) {
    proposals_.on_answer(from, message);
  } else if constexpr (std::same_as<Message, LeaseRequest>) {
    if (raft_ != nullptr) leases_.on_request(from, message, *raft_);
  } else if constexpr (std::same_as<Message, LeaseGrant>) {
    if (raft_ != nullptr) leases_.on_grant(from, message, *raft_);
  } else if constexpr (kIsIn<Message, membership::Message>) {
    if (gossip_ != nullptr && from.number != topology::kNoNode) {
      Message believed = message;
      drop_rumors_of_copies(links_, believed.piggyback);
      gossip_->step(from.number, std::move(believed), time_.moment());
      if (std::same_as<Message, membership::Ack> || !time_.is_known()) adjust_time();
    }
  } else {
    static_assert(kIsIn<Message, raft::Message>);
    const NodeNumber node = peers_.number_of(from);
    constexpr bool kIsFromLeader =
        std::same_as<Message, raft::Heartbeat> || std::same_as<Message, raft::Append>;
    if (kIsFromLeader && monitor_.judge().ignores_as_leader(node)) return;
    // Request the lease in the same packet that answers the heartbeat.
    if (std::same_as<Message, raft::Heartbeat>) leases_.renew_soon();
    if (raft_ != nullptr && node != topology::kNoNode) raft_->step(now_us(), node, message);
  }
}

// --- a turn -------------------------------------------------------------------------------------

void Control::on_timer() {
  timer_ = TimerId{0};
  note_lateness();
  pump();
}

// Runs before pending input is handled, so that gossip does not blame other nodes for deadlines
// that passed while this loop was stalled.
void Control::note_lateness() {
  const uint64_t now = now_us();
  if (timer_due_us_ == 0 || now < timer_due_us_ + kLateUs) return;
  const uint64_t late_us = now - timer_due_us_;
  statistics_.late_us_max = std::max(statistics_.late_us_max, late_us);
  if (gossip_ != nullptr) gossip_->note_late(late_us, time_.moment());
  timer_due_us_ = now;
}

// Processes the output of Raft, gossip and the leader loop until there is none left.
void Control::pump() {
  if (is_pumping_) return;
  if (phase_ == Phase::over) return deliver_posts();
  is_pumping_ = true;
  if (peers_.take_moved()) update_peers();
  do_what_is_due();
  bool more = true;
  while (more && phase_ != Phase::over) {
    more = take_raft_output();
    more = take_gossip_output() || more;
    more = leader_loop_.run(raft_.get(), gossip_.get()) || more;
  }
  if (phase_ != Phase::over) {
    note_leader();
    compact_log();
    note_commit();
    go_on_stopping();
  }
  for (auto& [done, result] : proposals_.own().take_ready()) {
    post([call = std::move(done), outcome = std::move(result)] { call(outcome); });
  }
  is_pumping_ = false;
  links_.flush();
  arm();
  deliver_posts();
}

void Control::do_what_is_due() {
  const uint64_t now = now_us();
  if (raft_ != nullptr) roll_call_->run(*raft_, leases_.first_map().has_value());
  if (raft_ != nullptr && raft_->wake_at_us() <= now) raft_->tick(now);
  if (gossip_ != nullptr && gossip_->next_due_us() <= now) gossip_->tick(time_.moment());
  if (phase_ == Phase::joining && joining_due_us() <= now) {
    if (const auto why = is_quarantined() ? quarantine_->run() : std::nullopt) {
      restart(StartMode::Kind::normal, *why);
    }
    advance_bootstrap([this] { return bootstrap_.ask_seeds(*storage_); });
  }
  if (raft_ != nullptr && leases_.renewal_due_us() <= now) {
    adjust_time();
    leases_.renew(*raft_, announcer_.awaits_token());
    forming_.count_listening_time();
    fork_alarm_->run();
    second_cluster_.expire();
    if (known_leader_ == raft::kNobody) search_for_cluster(context_, monitor_, peers_);
    if (storage_->has_failed() && storage_due_us_ <= now) {
      storage_due_us_ = now + kStorageRetryUs;
      storage_->retry();
    }
    publish_notes();
    announcer_.run(leader() != raft::kNobody);
    if (!is_breathing_) {
      number_fence_.run(raft_->snapshot_index(), storage_->is_idle() && !storage_->has_failed());
    }
  }
  if (raft_ != nullptr && monitor_.due_us() <= now) {
    monitor_.run(*raft_, *gossip_, is_breathing_);
    raft_->set_disk_wait_us(monitor_.disk_wait_us(raft_->configuration().voters));
  }
  proposals_.own().give_up(now);
  if (raft_ != nullptr) proposals_.send_due(*raft_);
}

bool Control::take_raft_output() {
  if (raft_ == nullptr) return false;
  if (const std::optional<StartMode> mode = RaftHistory::check(*raft_)) {
    restart(mode->kind, mode->cause);
    return false;
  }
  raft::Output output = raft_->take_output();
  if (output.is_empty()) return false;
  if (output.persist) {
    if (storage_->is_idle()) monitor_.fsyncs().begin_raft_write(*output.persist, now_us());
    storage_->persist(std::move(*output.persist));
  }
  for (const raft::Outgoing& outgoing : output.messages) {
    std::visit([&](const auto& message) { peers_.send(outgoing.to, message); }, outgoing.message);
    if (std::holds_alternative<raft::Heartbeat>(outgoing.message)) {
      leases_.answer_request(outgoing.to, *raft_);
    } else if (const auto* append = std::get_if<raft::Append>(&outgoing.message)) {
      send_by_shortcut(context_, links_, monitor_.reports(), *gossip_, outgoing.to, *append);
    }
  }
  if (output.restore == nullptr && output.committed.empty()) return true;
  raft_history_.mark(*raft_);
  const topology::ClusterMap before = map_;
  if (output.restore != nullptr) fatal_if_failed(applier_.restore(*output.restore));
  for (const raft::LogEntry& entry : output.committed) {
    if (phase_ != Phase::over) fatal_if_failed(applier_.apply(entry, raft_->is_leader()));
  }
  if (phase_ == Phase::over) return false;
  map_changed(before);
  return true;
}

bool Control::take_gossip_output() {
  if (gossip_ == nullptr) return false;
  const membership::Output output = gossip_->take_output();
  for (const membership::Outgoing& outgoing : output.messages) {
    std::visit([&](const auto& message) { peers_.send(outgoing.to, message); }, outgoing.message);
  }
  for (const membership::Event& event : output.events) {
    if (event.kind == membership::EventKind::superseded) {
      on_rumor_of_later_start(event);
    } else {
      log_gossip_event(context_, event);
      leader_loop_.run_soon();
    }
  }
  return !output.messages.empty() || !output.events.empty();
}

// The later start may be that of a copy which the cluster never accepted, so a node that has served
// ignores it. Peers would never hear a starting node's gossip, which needs a higher boot number.
void Control::on_rumor_of_later_start(const membership::Event& event) {
  const std::string rumor = fmt::format(
      "other nodes have seen a later start of this node (boot number {}, but this is "
      "{}): another process runs, or ran, with a copy of this data directory",
      raw(event.boot), raw(self_.file.boot));
  if (!leases_.first_map() || QUORIS_PLANTED("identity: a rumor ends a running member")) {
    return fatal(rumor);
  }
  context_.log.write(LogLevel::warning, "cluster: {}. Stop that process", rumor);
}

void Control::on_persisted(uint64_t sequence) {
  QUORIS_ASSERT(phase_ != Phase::joining);
  monitor_.fsyncs().end_raft_write(now_us());
  raft_->persisted(now_us(), sequence);
  pump();
}

void Control::on_storage_failed(const Error& error) {
  QUORIS_ASSERT(phase_ != Phase::joining);
  context_.log.write(LogLevel::warning,
                     "raft: cannot write the Raft state to disk: {}. This node doesn't vote until "
                     "the disk is writable again. Check the disk and its free space",
                     error.message);
  storage_due_us_ = now_us() + kStorageRetryUs;
  raft_->note_disk(true);
  publish_notes();
  pump();
}

// on_persisted() follows.
void Control::on_storage_recovered() {
  context_.log.write(LogLevel::notice,
                     "raft: the disk is writable again, so this node votes again");
  raft_->note_disk(false);
  publish_notes();
}

// Replaces the applied part of the Raft log with a snapshot of the map.
void Control::compact_log() {
  if (raft_ == nullptr || map_.version == LogIndex{0} || !map_.is_founded()) return;
  const auto is_due = [this] {
    return raft_->snapshot_index() < number_fence_.needed_snapshot() ||
           storage_->log_bytes() >=
               std::max<uint64_t>(options_.log_bytes_min, options_.log_times_map * map_bytes_);
  };
  // Check against the last known size first: the map grows slowly and is expensive to encode.
  if (map_.version != raft_->applied_index() || !is_due()) return;
  std::string bytes = topology::encode_map(map_);
  map_bytes_ = bytes.size();
  if (!is_due()) return;
  if (raft_->compact(map_.version, std::move(bytes))) {
    context_.log.topic(LogTopic::raft, "raft: compacted the log up to entry {}", raw(map_.version));
  }
  static_cast<void>(take_raft_output());
}

// Persists the commit index, which determines the map that a restart begins with. The write is
// delayed so that it covers many changes.
void Control::note_commit() {
  if (raft_ == nullptr || !raft_->has_commit_to_note()) {
    commit_due_us_ = 0;
    return;
  }
  const uint64_t now = now_us();
  if (commit_due_us_ == 0) commit_due_us_ = now + options_.note_commit_us;
  if (commit_due_us_ > now && phase_ != Phase::stopping) return;
  commit_due_us_ = 0;
  raft_->note_commit();
  static_cast<void>(take_raft_output());
}

uint64_t Control::joining_due_us() const {
  return is_quarantined() ? quarantine_->due_us() : bootstrap_.due_us();
}

uint64_t Control::next_due_us() const {
  uint64_t due = kNever;
  if (raft_ != nullptr) due = std::min({due, raft_->wake_at_us(), leases_.renewal_due_us()});
  if (gossip_ != nullptr) due = std::min({due, gossip_->next_due_us(), monitor_.due_us()});
  if (commit_due_us_ != 0) due = std::min(due, commit_due_us_);
  if (phase_ == Phase::joining) due = std::min(due, joining_due_us());
  if (raft_ != nullptr && raft_->is_leader()) due = std::min(due, leader_loop_.due_us());
  const bool is_waiting =
      stopped_ != nullptr || QUORIS_PLANTED("control: a stop that is over is waited for");
  if (phase_ == Phase::stopping && is_waiting) due = std::min(due, stop_by_us_);
  return std::min(due, proposals_.own().next_due_us());
}

void Control::arm() {
  if (phase_ == Phase::over) return;
  const uint64_t due = next_due_us();
  // Letting the timer fire early is cheaper than resetting it whenever a heartbeat moves a
  // deadline.
  if (timer_ != TimerId{0} && timer_due_us_ <= due) return;
  context_.env.timers.cancel(timer_);
  timer_ = TimerId{0};
  timer_due_us_ = due == kNever ? 0 : due;
  if (due == kNever) return;
  const uint64_t now = now_us();
  timer_ = context_.env.timers.schedule(due > now ? due - now : 0, [this] { on_timer(); });
}

// Schedules pump() on the timer, so that it runs outside the current call.
void Control::pump_soon() {
  if (is_pumping_ || phase_ == Phase::over) return;
  context_.env.timers.cancel(timer_);
  timer_due_us_ = now_us();
  timer_ = context_.env.timers.schedule(0, [this] { on_timer(); });
}

// --- passing changes from part to part ----------------------------------------------------------

void Control::map_changed(const topology::ClusterMap& before) {
  QUORIS_ASSERT(context_.is_taking_part());
  map_hash_.reset();
  proposals_.own().on_applied(map_.version);
  if (const topology::Member* own = context_.own_entry();
      own != nullptr && own->identity == self_.identity &&
      topology::lacks_committed_start(map_, *own,
                                      {.boot = self_.file.boot, .tokens = self_.file.tokens})) {
    return restart(StartMode::Kind::outdated,
                   "this node has since run on another copy of its data directory");
  }
  // From now on the members are those of the map, not those of the log as it was at the start.
  if (peers_.take_end_of_ahead(before.version)) update_peers();
  log_degraded_members(context_, before, monitor_.judge());
  log_split(context_, before);
  update_newcomer_wait(context_);
  if (before.members == map_.members && before.partitions == map_.partitions) return;
  log_member_changes(context_, before, *gossip_, time_);
  if (before.find(self_.number) != nullptr && context_.own_entry() == nullptr) {
    if (topology::was_forgotten(map_, self_.number, self_.file.boot)) {
      return restart(StartMode::Kind::forgotten, "it was down for longer than forget-after");
    }
    return depart("this node was removed from the cluster; its data directory is no longer needed");
  }
  remember_forgotten(context_, self_, before);
  if (before.members != map_.members) update_peers();
  publish_notes();
}

void Control::note_leader() {
  if (raft_ == nullptr) return;
  if (raft_->leader() == known_leader_ && raft_->term() == known_term_) return;
  const bool is_new = raft_->leader() != known_leader_ || raft_->leader() == self_.number;
  known_leader_ = raft_->leader();
  known_term_ = raft_->term();
  // A new leader starts without grants and without pending proposals.
  leader_loop_.on_leader_change();
  proposals_.on_leader_change();
  leases_.on_leader_change();
  if (known_leader_ == self_.number) ++statistics_.elections_won;
  if (known_leader_ != raft::kNobody && peers_.stop_calling_seeds()) update_peers();
  if (is_new) log_leader(context_, known_leader_, known_term_);
}

// Passes the current members to the bus, gossip and the cluster time.
void Control::update_peers() {
  peers_.update_bus();
  if (gossip_ == nullptr) return;
  std::vector<membership::MemberSpec> specs;
  for (const topology::Member& member : peers_.known_map().members) {
    specs.push_back({.number = member.number, .boot = member.boot});
  }
  gossip_->set_members(specs, time_.moment());
  adjust_time();
}

// A node asks for no lease while the cluster time is unknown.
void Control::adjust_time() {
  if (time_.adjust(*gossip_, *raft_, peers_.known_map())) leases_.renew_soon();
}

void Control::publish_notes() {
  if (gossip_ == nullptr) return;
  status_.publish(*gossip_, raft_->role() == raft::Role::stopped || storage_->has_failed());
}

// --- the owner's reports and requests -----------------------------------------------------------

void Control::decline_partitions(bool declines) {
  status_.set_flag(membership::Notes::kDeclinesPartitions, declines);
  publish_notes();
}

void Control::set_has_hints(bool owes) {
  if (status_.set_flag(membership::Notes::kHasHints, owes)) publish_notes();
}

void Control::set_index_state(topology::IndexState state) {
  if (status_.set_index_state(state)) publish_notes();
}

void Control::set_loading(bool is_loading) {
  if (!status_.set_loading(is_loading)) return;
  publish_notes();
  if (is_loading) return;
  leases_.renew_soon();
  // Before start() there is no timer, and no leader to ask.
  if (timer_ != TimerId{0}) pump_soon();
}

void Control::propose(const topology::MapChange& change, ProposalDone done) {
  ++statistics_.proposals;
  if (proposals_.own().size() >= options_.proposals_max) {
    post([call = std::move(done)] {
      call({.message = "too many changes of the cluster map are pending"});
    });
  } else {
    proposals_.add(change, std::move(done));
  }
  // The work is deferred, so that `done` is never called from inside this call.
  pump_soon();
}

Status Control::hand_over(NodeNumber to) {
  if (!is_settled_leader()) {
    return Error{Errc::unsupported, "this node is not the Raft leader"};
  }
  if (to == self_.number)
    return Error{Errc::invalid_argument, "this node is already the Raft leader"};
  if (!raft_->hand_over(now_us(),
                        to == raft::kNobody ? leader_loop_.best_successor(*raft_, *gossip_) : to)) {
    return Error{Errc::unsupported, "no other voter could take over now"};
  }
  pump_soon();
  return ok();
}

// --- callbacks and shutdown ----------------------------------------------------------------------

void Control::post(std::function<void()> call) { posts_.push_back(std::move(call)); }

void Control::deliver_posts() {
  if (is_breathing_ || is_pumping_) return;
  while (!posts_.empty()) {
    const std::function<void()> call = std::move(posts_.front());
    posts_.pop_front();
    call();
  }
}

void Control::fatal(std::string why) {
  if (phase_ == Phase::over) return;
  phase_ = Phase::over;
  context_.env.timers.cancel(timer_);
  timer_ = TimerId{0};
  post([this, text = std::move(why)] { on_fatal_(text); });
  if (stopped_ != nullptr) post(std::exchange(stopped_, nullptr));
}

void Control::restart(StartMode::Kind kind, const std::string& why) {
  if (phase_ == Phase::over) return;
  mark_quarantine(context_, kind);
  next_start_ = StartMode{.kind = kind, .cause = why};
  fatal(why);
}

void Control::fatal_if_failed(const Status& status) {
  if (!status) fatal(status.error().message);
}

// Exits because this node is no longer a member. `why` is used unless it was asked to leave.
void Control::depart(std::string why) {
  applier_.note_departure();
  if (has_left()) {
    why = "this node has left the cluster as requested; its data directory is no longer needed";
  }
  fatal(std::move(why));
}

void Control::stop(std::function<void()> done) {
  if (phase_ != Phase::member) {
    post(std::move(done));
    return deliver_posts();
  }
  phase_ = Phase::stopping;
  const uint64_t wait_us = kStopUs + (raft_ != nullptr ? raft_->disk_wait_us() : 0);
  stop_by_us_ =
      now_us() + QUORIS_LIMIT("server: a stop outlasts its deadline", wait_us, kShortStopUs);
  stopped_ = std::move(done);
  publish_notes();
  pump();
}

// Completes the shutdown once this node is not the leader, the map lists it as down (the leader's
// reaction to its gossip), and its Raft state is on disk; or at the deadline.
void Control::go_on_stopping() {
  if (phase_ != Phase::stopping || stopped_ == nullptr) return;
  const topology::Member* self = context_.own_entry();
  const bool is_alone = map_.members.size() <= 1;
  const bool is_released = self == nullptr || self->state == topology::MemberState::down;
  const bool is_late = now_us() >= stop_by_us_;
  if (is_late) stop_by_us_ = kNever;
  const bool is_kept =
      storage_->has_failed() || (storage_->is_idle() && !raft_->has_commit_to_note());
  if (is_late || (is_kept && (is_alone || (is_released && !raft_->is_leader())))) {
    post(std::exchange(stopped_, nullptr));
  }
}

// --- queries -------------------------------------------------------------------------------------

uint64_t Control::map_hash() const {
  if (!map_hash_) map_hash_ = topology::hash_of(map_);
  return *map_hash_;
}

NodeNumber Control::leader() const { return raft_ == nullptr ? raft::kNobody : raft_->leader(); }

bool Control::is_settled_leader() const { return raft_ != nullptr && raft_->is_settled_leader(); }

std::optional<uint64_t> Control::granted_left_us(NodeNumber node) const {
  if (!is_settled_leader()) return std::nullopt;
  return leases_.grants().left_us(node, now_us());
}

std::optional<membership::ClockEstimate::Reading> Control::clock_of(NodeNumber node) const {
  if (gossip_ == nullptr || node == self_.number) return std::nullopt;
  return gossip_->clock(node, time_.moment());
}

bool Control::is_held_back() const {
  const topology::Member* self = context_.own_entry();
  if (self == nullptr || raft_ == nullptr || gossip_ == nullptr) return false;
  if (self->state != topology::MemberState::stale && !storage_->has_failed()) return false;
  const std::vector<NodeNumber>& voters = raft_->configuration().voters;
  const auto is_heard = [this](NodeNumber voter) {
    return voter == self_.number || health_.liveness(voter) == Liveness::alive;
  };
  return static_cast<size_t>(std::ranges::count_if(voters, is_heard)) > voters.size() / 2;
}

}  // namespace quoris::control
