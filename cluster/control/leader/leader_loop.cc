#include "cluster/control/leader/leader_loop.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/conditions/table.h"
#include "base/planted.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::control {

using topology::Member;
using topology::MemberState;

namespace {

// An entry that is not applied yet could add a member whose release cannot decode the change.
bool may_retire_numbers(const topology::ClusterMap& map, const raft::Raft& raft) {
  const auto is_member = [&map](NodeNumber node) { return map.find(node) != nullptr; };
  return raft.last_index() == map.version &&
         std::ranges::all_of(raft.configuration().voters, is_member) &&
         std::ranges::all_of(raft.configuration().learners, is_member);
}

void read_health_report(const HealthReport& report, MemberView& view) {
  const auto has = [&report](Condition condition) {
    return std::ranges::count(report.conditions, condition_row(condition).name,
                              &ReportedCondition::name) > 0;
  };
  view.is_disk_low = has(Condition::disk_low);
  view.has_unusable_disk = has(Condition::disk_full) || has(Condition::disk_failing);
  if (report.room) view.room = &*report.room;
}

}  // namespace

class LeaderLoop::View final : public LeaderView {
 public:
  View(const LeaderLoop& loop, const raft::Raft& raft, const membership::Gossip& gossip)
      : loop_(loop), raft_(raft), gossip_(gossip), now_us_(loop.context_.now_us()) {}

  [[nodiscard]] MemberView look(NodeNumber node) const override {
    const Context& context = loop_.context_;
    MemberView view;
    view.is_lease_over = loop_.grants_.is_over(node, now_us_);
    view.unlinked_us = loop_.monitor_.unlinked_us(node);
    const auto& followers = raft_.followers();
    if (const auto found = followers.find(node); found != followers.end()) {
      const uint64_t match = raw(found->second.match());
      const uint64_t heard_us = found->second.heard_us;
      view.silent_us = now_us_ - std::min(now_us_, heard_us);
      view.lacks_map = match < raw(context.map.version);
      view.has_caught_up = match != 0 && match + raft::kPromoteLagMax >= raw(raft_.last_index()) &&
                           view.silent_us <= context.options.raft.election_timeout_us;
    }
    const membership::Member* seen = gossip_.find(node);
    if (seen == nullptr) return view;
    view.liveness = context.health.liveness(node);
    view.was_heard = seen->was_heard();
    view.boot = seen->standing.boot;
    view.incarnation = seen->standing.incarnation;
    view.flags = seen->notes.flags;
    view.map_version = LogIndex{seen->notes.map_version};
    view.load = seen->load;
    const HealthReports& reports = loop_.monitor_.reports();
    if (const auto found = reports.find(node); found != reports.end()) {
      read_health_report(found->second, view);
    }
    if (seen->notes_version > 0) view.keys = seen->notes.keys;
    if (node == context.self.number) view.keys = loop_.status_.counts().keys;
    if ((view.flags & membership::Notes::kClockKnown) != 0) {
      view.clock_offset_us = seen->notes.clock_offset_us;
    }
    if (const auto clock = gossip_.clock(node, loop_.time_.moment())) {
      view.clock_to_leader_us = loop_.time_.against_cluster_time(clock->offset_us);
    }
    const uint64_t since_us = std::max<uint64_t>(1, now_us_ - seen->since_us);
    if (seen->is_down()) view.down_us = since_us;
    if (view.liveness == Liveness::alive) view.alive_us = since_us;
    return view;
  }

 private:
  const LeaderLoop& loop_;
  const raft::Raft& raft_;
  const membership::Gossip& gossip_;
  uint64_t now_us_;
};

void LeaderLoop::on_leader_change() {
  policy_.reset();
  report_healing();
  leads_since_us_ = context_.now_us();
  proposed_ = LogIndex{0};
}

bool LeaderLoop::may_lead(const raft::Raft& raft) const {
  if (!raft.is_settled_leader() || context_.map.version != raft.commit_index()) return false;
  return context_.now_us() >= raft.may_act_from_us() ||
         QUORIS_PLANTED("control: a new leader acts at once");
}

// A leader applies an entry only when its own disk has it, and accepts no proposal until then. So a
// slow disk there would delay every change of the map, although the other voters make a majority.
bool LeaderLoop::hand_over_if_slow(raft::Raft& raft, const membership::Gossip& gossip,
                                   uint64_t now) {
  // A lower value costs elections when an fsync is merely late. A higher one delays failovers.
  constexpr uint64_t kDiskLagMaxUs = 1'000'000;
  if (!raft.is_leader() || raft.durable_index() >= committed_) {
    committed_ = raft.commit_index();
    committed_us_ = now;
  }
  if (now - committed_us_ < kDiskLagMaxUs + raft.disk_wait_us()) return false;
  const NodeNumber successor = best_successor(raft, gossip);
  if (successor == raft::kNobody || !raft.hand_over(now, successor)) return false;
  context_.log.write(LogLevel::warning,
                     "cluster: transferring Raft leadership to another node, because this node's "
                     "disk is slow. Check the disk's fsync latency");
  return true;
}

bool LeaderLoop::run(raft::Raft* raft, const membership::Gossip* gossip) {
  const Options& options = context_.options;
  const uint64_t now = context_.now_us();
  const bool is_due = due_us_ <= now;
  if (is_due) due_us_ = now - now % options.leader_period_us + options.leader_period_us;
  if (!is_due && context_.map.version == decided_) return false;
  if (raft == nullptr) return false;
  if (is_due && hand_over_if_slow(*raft, *gossip, now)) return true;
  if (!may_lead(*raft) || has_unapplied_proposals()) return false;
  decided_ = context_.map.version;
  const bool has_led_long = now > leads_since_us_ + options.lead_min_us;
  Orders orders = policy_.decide(context_.map, raft->configuration(), View(*this, *raft, *gossip),
                                 context_.self.number,
                                 {.clock_limit_us = options.clock_limit_us,
                                  .voter_away_us = options.voter_away_us,
                                  .moves_at_once = options.moves_at_once,
                                  .between_plans_us = options.between_plans_us,
                                  .link_away_us = has_led_long ? options.link_away_us : 0,
                                  .delays_moves = monitor_.judge().delays_rebalancing(context_.map),
                                  .now_us = now});
  report_healing();
  grants_.keep_members(context_.map, now);
  for (const Member& member : context_.map.members) {
    const bool is_withheld =
        std::ranges::find(orders.withhold, member.number) != orders.withhold.end();
    if (is_withheld) {
      grants_.withhold(member.number);
    } else {
      grants_.allow(member.number);
    }
  }
  if (orders.changes.empty()) {
    orders.changes = monitor_.judge().verdicts(context_.map, context_.self.number);
  }
  forming_.add_merge(orders.changes);
  forming_.add_end_of_forming(orders.changes, raft->configuration().voters.size());
  if (topology::is_retirement_due(context_.map, options.free_numbers_min) &&
      may_retire_numbers(context_.map, *raft)) {
    // It must precede any removal, because that member is still in Raft's configuration.
    orders.changes.insert(
        orders.changes.begin(),
        topology::RetireNumbers{.generation = topology::number_pool(context_.map).generation});
  }
  bool has_proposed = false;
  for (const topology::MapChange& change : orders.changes) {
    const Result<LogIndex, raft::Refusal> index =
        raft->propose(now, topology::encode_change(change));
    if (!index) break;
    proposed_ = *index;
    has_proposed = true;
  }
  if (orders.configuration) {
    if (const auto index = raft->propose_change(now, *orders.configuration)) {
      proposed_ = *index;
      has_proposed = true;
    }
  }
  hand_over(*raft, *gossip, orders);
  return has_proposed;
}

void LeaderLoop::report_healing() {
  Healer& healer = policy_.healer();
  const auto report = [this](Condition condition, std::string_view task, const std::string& why) {
    if (!why.empty() && !context_.conditions.has(condition)) {
      context_.log.write(LogLevel::warning, "cluster: {} is blocked: {}", task, why);
    }
    context_.conditions.set(condition, why);
  };
  const std::string& lack = policy_.guard().obstacle();
  const bool blocks_healing =
      !lack.empty() && healer.obstacle().empty() && has_replicas_to_vacate(context_.map);
  report(Condition::heal_blocked, "healing", blocks_healing ? lack : healer.obstacle());
  report(Condition::rebalance_blocked, "rebalancing", blocks_healing ? std::string() : lack);
  if (const std::string warning = healer.take_warning(); !warning.empty()) {
    context_.log.write(LogLevel::warning, "cluster: {}. Add a node in another rack", warning);
  }
}

void LeaderLoop::hand_over(raft::Raft& raft, const membership::Gossip& gossip,
                           const Orders& orders) {
  const NodeNumber self = context_.self.number;
  const bool is_degraded = context_.health.is_degraded(self) &&
                           !QUORIS_PLANTED("health: a degraded node stays the leader");
  // The reports that would degrade this node may be stuck on their way to it.
  const bool is_stuck =
      monitor_.has_stuck_links() && !QUORIS_PLANTED("health: a leader with stuck links stays");
  if (!orders.hand_over && !orders.lacks_link && !is_degraded && !is_stuck) return;
  // A successor that is no better would hand leadership back, but a stopping node accepts any.
  const NodeNumber successor = best_successor(raft, gossip);
  if (successor == raft::kNobody && context_.phase != Phase::stopping) return;
  if (!orders.hand_over) {
    if (context_.health.is_degraded(successor)) return;
    // A successor that has sent no report is given a try.
    const std::optional<size_t> unreached = monitor_.unreached_by(successor);
    const bool reaches_more = !unreached || unreached < monitor_.unreached_by(self) ||
                              QUORIS_PLANTED("health: leadership goes to a node that is no better");
    if (!is_degraded && !reaches_more) return;
  }
  static_cast<void>(raft.hand_over(context_.now_us(), successor));
}

NodeNumber LeaderLoop::best_successor(const raft::Raft& raft,
                                      const membership::Gossip& gossip) const {
  using membership::Notes;
  constexpr uint32_t kHarmless = Notes::kClockKnown | Notes::kHasLoaded | Notes::kHasHints |
                                 Notes::kBehind | Notes::kSpare | Notes::kDamaged | Notes::kEvicts |
                                 Notes::kDraining | Notes::kIndexState | Notes::kInterrupted;
  const View view(*this, raft, gossip);
  const auto defects = [&](NodeNumber voter) {
    return std::pair(context_.health.is_degraded(voter), monitor_.unreached_by(voter).value_or(0));
  };
  NodeNumber best = raft::kNobody;
  for (const NodeNumber voter : raft.configuration().voters) {
    const Member* member = context_.map.find(voter);
    const MemberView seen = view.look(voter);
    const bool is_here = member != nullptr && member->state == MemberState::up &&
                         !member->departs && !is_excluded(context_.map, voter) &&
                         seen.liveness == Liveness::alive && (seen.flags & ~kHarmless) == 0 &&
                         seen.has_caught_up;
    if (voter == context_.self.number || !is_here || seen.unlinked_us > 0) continue;
    if (best == raft::kNobody || defects(voter) < defects(best)) best = voter;
  }
  return best;
}

}  // namespace quoris::control
