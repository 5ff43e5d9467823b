// Control: leases, the leader's duties, and proposals on their way to it.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/control/control.h"
#include "cluster/topology/merge.h"
#include "cluster/topology/wishes.h"

namespace quoris::control {

using topology::Member;
using topology::MemberState;

// --- leases -------------------------------------------------------------------------------------

namespace {

[[nodiscard]] bool may_have_lease(const Member& member, BootNumber boot) {
  return member.boot == boot &&
         (member.state == MemberState::up || member.state == MemberState::leaving);
}

}  // namespace

// Whoever acts on data has to have it.
bool Control::must_load_first() const {
  return loading_since_us_.has_value() && map_.shares_data();
}

void Control::renew_lease() {
  QUORIS_ASSERT(is_taking_part());
  const uint64_t now = now_us();
  lease_due_us_ = now + options_.lease_renew_us;
  const Member* self = map_.find(number_);
  if (self == nullptr || !may_have_lease(*self, file_.boot) || phase_ != Phase::member) return;
  if (must_load_first() || !time_.is_known()) return;
  if (raft_->is_leader()) {
    const uint64_t until = raft_->lease_until_us();
    if (knows_the_past() && until > now) {
      lease_.take(raft_->term(), until, map_to_lease_with());
    }
    return;
  }
  const NodeNumber leader = raft_->leader();
  if (leader == raft::kNobody || leader == number_) return;
  send(leader, LeaseRequest{.sequence = lease_.ask(now), .boot = file_.boot});
}

// The past of this leader's term is known and over: the map holds all that leaders before have
// committed (that a member is down, say), and no lease of theirs lives. (The map may be behind this
// term's own entries: who proposes them has seen to leases before.)
bool Control::knows_the_past() const {
  return raft_->is_settled_leader() && raft_->log().term_at(map_.version) == raft_->term() &&
         now_us() >= raft_->may_act_from_us();
}

// All that is committed: while the leader's own disk is slow, others apply it earlier, and may have
// taken partitions over by it.
LogIndex Control::map_to_lease_with() const {
  if (QUORIS_PLANTED("control: a lease names what the leader has applied")) return map_.version;
  return std::max(map_.version, raft_->commit_index());
}

// A leader that was deposed and doesn't know it yet has a lease that runs out by itself, and
// nothing that it grants lasts longer.
void Control::on_lease_request(const bus::Sender& from, const LeaseRequest& request) {
  if (raft_ == nullptr || !raft_->is_leader()) return;
  const NodeNumber node = peers_.number_of(from);
  if (map_.find(node) != nullptr) grants_.note_request(node, request);
}

// With the next heartbeat, in its packet: an answer of its own would be ten more a second for each
// member.
void Control::grant_lease(NodeNumber node) {
  if (!grants_.has_request(node) || !knows_the_past()) return;
  const LeaseRequest request = grants_.take_request(node);
  const Member* member = map_.find(node);
  LeaseGrant grant{
      .sequence = request.sequence, .term = raft_->term(), .map_version = map_to_lease_with()};
  const uint64_t now = now_us();
  uint64_t own_until = raft_->lease_until_us();
  if (QUORIS_PLANTED("control: a deposed leader grants")) {
    own_until = now + options_.raft.election_timeout_us;
  }
  if (member != nullptr && may_have_lease(*member, request.boot)) {
    grant.duration_us = grants_.grant(node, now, own_until);
  }
  ++(grant.duration_us > 0 ? figures_.leases_granted : figures_.leases_denied);
  send(node, grant);
}

void Control::on_lease_grant(const bus::Sender& from, const LeaseGrant& grant) {
  // A late answer of an earlier leader is fine: it has covered it by its own lease.
  if (peers_.number_of(from) == topology::kNoNode) return;
  // No honest leader grants more than its own lease, which is no longer than that, or for a term
  // that this node has not heard of.
  const bool is_honest = raft_ != nullptr && grant.term <= raft_->term() &&
                         grant.duration_us <= options_.raft.election_timeout_us;
  if (is_honest) lease_.on_grant(grant, options_.raft.drift_permille);
}

// --- duties -------------------------------------------------------------------------------------

// How the leader sees its members.
class Control::View final : public LeaderView {
 public:
  explicit View(const Control& control) : control_(control), now_us_(control.now_us()) {}

  [[nodiscard]] MemberView look(NodeNumber node) const override {
    MemberView view;
    view.is_lease_over = control_.grants_.is_over(node, now_us_);
    const auto& followers = control_.raft_->followers();
    if (const auto found = followers.find(node); found != followers.end()) {
      const uint64_t match = raw(found->second.match());
      const uint64_t heard_us = found->second.heard_us;
      view.silent_us = now_us_ - std::min(now_us_, heard_us);
      view.lacks_map = match < raw(control_.map_.version);
      view.has_caught_up = match != 0 &&
                           match + raft::kPromoteLagMax >= raw(control_.raft_->last_index()) &&
                           view.silent_us <= control_.options_.raft.election_timeout_us;
    }
    const membership::Member* seen = control_.gossip_->find(node);
    if (seen == nullptr) return view;
    view.health = seen->standing.health;
    view.was_heard = seen->was_heard();
    view.boot = seen->standing.boot;
    view.incarnation = seen->standing.incarnation;
    view.flags = seen->notes.flags;
    if (seen->notes_version > 0) view.keys = seen->notes.keys;
    if (node == control_.number_) view.keys = control_.keys_;
    if ((view.flags & membership::Notes::kClockKnown) != 0) {
      view.clock_offset_us = seen->notes.clock_offset_us;
    }
    if (const auto clock = control_.gossip_->clock(node, control_.moment())) {
      view.clock_to_leader_us = control_.against_cluster_time(clock->offset_us);
    }
    const uint64_t since_us = std::max<uint64_t>(1, now_us_ - seen->since_us);
    if (seen->is_down()) view.down_us = since_us;
    if (view.health == membership::Health::alive) view.alive_us = since_us;
    return view;
  }

 private:
  const Control& control_;
  uint64_t now_us_;
};

// Before that, leases of the leader before may live.
bool Control::may_lead() const {
  if (raft_ == nullptr || gossip_ == nullptr || !raft_->is_settled_leader()) return false;
  if (map_.version != raft_->commit_index()) return false;
  return now_us() >= raft_->may_act_from_us() ||
         QUORIS_PLANTED("control: a new leader acts at once");
}

// True: something was proposed.
bool Control::do_duties() {
  const uint64_t now = now_us();
  const bool is_due = duty_due_us_ <= now;
  if (is_due) duty_due_us_ = now - now % options_.duty_us + options_.duty_us;
  if (!is_due && map_.version == decided_) return false;
  if (!may_lead() || map_.version < proposed_) return false;
  decided_ = map_.version;
  const bool has_led_long = now > leads_since_us_ + options_.lead_min_us;
  Orders orders = duties_.decide(map_, raft_->configuration(), View(*this), number_,
                                 {.clock_limit_us = options_.clock_limit_us,
                                  .voter_away_us = options_.voter_away_us,
                                  .moves_at_once = options_.moves_at_once,
                                  .between_plans_us = options_.between_plans_us,
                                  .link_away_us = has_led_long ? options_.link_away_us : 0,
                                  .now_us = now});
  for (const Member& member : map_.members) {
    const bool is_withheld =
        std::ranges::find(orders.withhold, member.number) != orders.withhold.end();
    if (is_withheld) {
      grants_.withhold(member.number);
    } else {
      grants_.allow(member.number);
    }
  }
  add_merge(orders.changes);
  add_end_of_forming(orders.changes);
  bool has_proposed = false;
  for (const topology::MapChange& change : orders.changes) {
    const Result<LogIndex, raft::Refusal> index =
        raft_->propose(now, topology::encode_change(change));
    if (!index) break;
    proposed_ = *index;
    has_proposed = true;
  }
  if (orders.configuration) {
    if (const auto index = raft_->propose_change(now, *orders.configuration)) {
      proposed_ = *index;
      has_proposed = true;
    }
  }
  if (orders.hand_over) {
    // One that is no better would hand it back; but who stops leaves it to anybody.
    const NodeNumber successor = best_successor();
    if (successor != raft::kNobody || phase_ == Phase::stopping) {
      static_cast<void>(raft_->hand_over(now, successor));
    }
  }
  return has_proposed;
}

// Members that have keys of their own bring them together, as soon as all are able to.
void Control::add_merge(std::vector<topology::MapChange>& changes) {
  if (!wants_shared_data_) return;
  const auto can_merge = [this](const Member& member) {
    const bool is_there = member.state == MemberState::up || member.state == MemberState::leaving;
    return is_there && (versions_.contains(member.number) || member.number == number_);
  };
  topology::MergeStep step = topology::next_merge_step(map_, can_merge);
  std::ranges::move(step.changes, std::back_inserter(changes));
  // While they hand over each node says itself whom it waits for (src/server).
  if (step.awaited.empty() || map_.shares_data()) return;
  std::vector<std::string_view> names;
  for (const NodeNumber node : step.awaited) names.push_back(map_.find(node)->name);
  const std::string line = fmt::format(
      "cluster: each node answers from its own keys until all members run this version; waiting "
      "for {}",
      fmt::join(names, ", "));
  if (awaited_.may_log(line, parts_.env.clock.monotonic_ns())) {
    parts_.log.write(LogLevel::notice, "{}", line);
  }
}

std::vector<NodeNumber> Control::members_before(uint16_t protocol) const {
  std::vector<NodeNumber> outdated;
  for (const Member& member : map_.members) {
    const auto version = versions_.find(member.number);
    const bool is_older = version != versions_.end() && version->second < protocol;
    if (is_older && member.state != MemberState::down) outdated.push_back(member.number);
  }
  return outdated;
}

bool Control::has_seen_member_before(uint16_t protocol) const {
  return std::ranges::any_of(versions_, [&](const auto& version) {
    return version.second < protocol && map_.find(version.first) != nullptr;
  });
}

// A voter that is here and near the end of the log; kNobody: Raft is to find one.
NodeNumber Control::best_successor() const {
  using membership::Notes;
  constexpr uint32_t kHarmless = Notes::kClockKnown | Notes::kHasLoaded | Notes::kOwesWrites |
                                 Notes::kBehind | Notes::kSpare | Notes::kDamaged;
  const View view(*this);
  for (const NodeNumber voter : raft_->configuration().voters) {
    const Member* member = map_.find(voter);
    const MemberView seen = view.look(voter);
    const bool is_here = member != nullptr && member->state == MemberState::up &&
                         !member->departs && seen.health == membership::Health::alive &&
                         (seen.flags & ~kHarmless) == 0 && seen.has_caught_up;
    if (voter != number_ && is_here) return voter;
  }
  return raft::kNobody;
}

// --- proposals ----------------------------------------------------------------------------------

void Control::propose(const topology::MapChange& change, ProposalDone done) {
  ++figures_.proposals;
  if (proposals_.size() >= options_.proposals_max) {
    post([call = std::move(done)] {
      call({.message = "too many changes of the cluster map are waiting"});
    });
  } else {
    // A newcomer asks again and again by itself. What is still proposed for it when it was let in
    // by way of another member, and has left since, would let it in once more.
    constexpr uint64_t kJoinRetries = 5;
    const uint64_t timeout_us = std::holds_alternative<topology::AddMember>(change)
                                    ? kJoinRetries * options_.join_retry_us
                                    : options_.proposal_timeout_us;
    proposals_.add(topology::encode_change(change), std::move(done), now_us(), timeout_us);
  }
  // Behind what runs now: `done` is never called from inside this.
  pump_soon();
}

void Control::push_proposals() {
  if (raft_ == nullptr) return;
  const uint64_t now = now_us();
  for (const Propose& proposal : proposals_.take_due(now, options_.proposal_retry_us)) {
    if (raft_->is_leader()) {
      const ProposeAnswer reply = take_proposal(number_, proposal);
      if (reply.index != LogIndex{0}) proposals_.note_asked(proposal.request);
    } else if (raft_->leader() != raft::kNobody) {
      proposals_.note_asked(proposal.request);
      send(raft_->leader(), proposal);
    }
  }
}

namespace {

// The version of the protocol since which programs can read what the change says.
uint16_t version_for(const topology::MapChange& change) {
  const bool is_guarded = std::holds_alternative<topology::GuardedSetting>(change);
  return is_guarded ? bus::kVersionAfterFirstRelease : bus::kProtocolVersions.min;
}

}  // namespace

// The change could admit a node again that has joined through another member and left since.
bool Control::is_late_join(const topology::MapChange& change, uint64_t now) {
  const auto* const join = std::get_if<topology::AddMember>(&change);
  if (join == nullptr) return false;
  if (const Member* member = map_.find_identity(join->newcomer.identity)) {
    // Its removal may be among the entries that are not applied yet.
    return member->departs && map_.version < proposed_;
  }
  return former_members_.refuses(join->newcomer, now, options_.proposal_timeout_us);
}

// index 0: it can't be proposed here and now.
ProposeAnswer Control::take_proposal(NodeNumber from, const Propose& proposal) {
  ProposeAnswer reply{.request = proposal.request};
  if (requests_.has(from, proposal.request)) {
    reply.index = LogIndex{1};
    return reply;
  }
  if (!may_lead()) return reply;
  const std::optional<topology::MapChange> change = topology::decode_change(proposal.change);
  if (!change) return reply;
  // Whoever asks may not have met all members yet. One that can't read the change would end itself.
  if (!members_before(version_for(*change)).empty()) return reply;
  const uint64_t now = now_us();
  if (is_late_join(*change, now)) return reply;
  const auto index = raft_->propose(now, proposal.change);
  if (!index) return reply;
  requests_.add(*index, {.from = from, .request = proposal.request, .term = raft_->term()});
  reply.index = *index;
  // This also happens when an answer is lost and the proposer asks again.
  if (QUORIS_FAULT_POINT("control: a proposal is logged twice")) {
    static_cast<void>(raft_->propose(now_us(), proposal.change));
  }
  return reply;
}

void Control::on_propose(const bus::Sender& from, const Propose& proposal) {
  const NodeNumber node = peers_.number_of(from);
  if (raft_ == nullptr || node == topology::kNoNode) return;
  if (requests_.size() >= options_.proposals_max) return;
  const ProposeAnswer reply = take_proposal(node, proposal);
  if (reply.index == LogIndex{0}) answer(node, reply);
}

void Control::answer(NodeNumber to, const ProposeAnswer& answer) {
  if (QUORIS_PLANTED("control: a proposal is not answered")) return;
  if (to != number_) {
    return send(to, answer);
  }
  proposals_.on_answer(answer, map_.version, now_us(), options_.proposal_retry_us);
}

void Control::on_propose_answer(const bus::Sender& from, const ProposeAnswer& answer) {
  if (peers_.number_of(from) == topology::kNoNode) return;
  proposals_.on_answer(answer, map_.version, now_us(), options_.proposal_retry_us);
}

Status Control::hand_over(NodeNumber to) {
  if (!is_settled_leader()) {
    return Error{Errc::unsupported, "this node does not lead the cluster"};
  }
  if (to == number_) return Error{Errc::invalid_argument, "this node leads already"};
  if (!raft_->hand_over(now_us(), to == raft::kNobody ? best_successor() : to)) {
    return Error{Errc::unsupported, "no other voter could take over now"};
  }
  pump_soon();
  return ok();
}

}  // namespace quoris::control
