#include "cluster/control/leader/leader_policy.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/planted.h"
#include "cluster/control/leader/room_estimate.h"
#include "cluster/control/leader/voters.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/host_identity.h"
#include "cluster/topology/merge.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/primaries.h"
#include "cluster/topology/primary_rack.h"
#include "cluster/topology/rejoin.h"
#include "cluster/topology/split.h"
#include "cluster/topology/starts.h"
#include "cluster/topology/stranded_moves.h"

namespace quoris::control {

namespace {

using topology::Member;
using topology::MemberState;

// Hysteresis: a stale member's clock must return to this share of the limit.
constexpr int64_t kClockBackPercent = 80;

// A new clients' master keeps its role for this long before the primary rack regains it. By then
// the former master has seen its drill, or gossip has reported that it is stopping.
constexpr uint64_t kMasterTenureMinUs = 2'000'000;

class Decider {
 public:
  Decider(const topology::ClusterMap& map, const raft::Configuration& configuration,
          const LeaderView& view, NodeNumber self, const LeaderLimits& limits)
      : map_(map), configuration_(configuration), view_(view), self_(self), limits_(limits) {}

  void look_at_members() {
    for (const Member& member : map_.members) {
      if (member.number == self_) {
        look_at_self(member);
      } else {
        look_at(member, view_.look(member.number));
      }
    }
  }

  void look_at_links() {
    // A link that was lost takes some time to come back.
    const uint64_t return_us = 3 * limits_.link_away_us;
    const auto lacks_link = [&](const Member& member) {
      // The next leader would soon lose its link to a degraded member too.
      if (member.number == self_ || topology::is_degraded(map_, member.number)) return false;
      const MemberView seen = view_.look(member.number);
      // The map marks the member as down, and only other nodes hear that it is back.
      const bool is_back = member.state == MemberState::down && seen.alive_us > return_us;
      if (member.state != MemberState::up && !is_back) return false;
      return seen.liveness == Liveness::alive && seen.was_heard && seen.boot == member.boot &&
             std::max(seen.silent_us, seen.unlinked_us) > limits_.link_away_us;
    };
    if (limits_.link_away_us == 0 || !std::ranges::any_of(map_.members, lacks_link)) return;
    orders_.lacks_link = true;
  }

  void look_at_voters() {
    if (add_or_remove() || map_.find(self_) == nullptr) return;
    std::vector<VoterFitness> fitness;
    fitness.reserve(map_.members.size());
    for (const Member& member : map_.members) fitness.push_back(fitness_to_vote(member));
    orders_.configuration = next_voter_change(map_, configuration_, fitness, self_);
    if (is_leader_misplaced(map_, configuration_, fitness, self_)) orders_.hand_over = true;
  }

  void look_at_healing(Healer& healer) {
    if (orders_.changes.empty()) orders_.changes = healer.decide(healing_facts());
  }

  void look_at_room(MoveGuard& guard) {
    if (orders_.changes.empty()) orders_.changes = guard.review(healing_facts());
  }

  void look_at_partitions(Planning& planning, const Healer& healer, MoveGuard& guard) {
    if (!orders_.changes.empty() || planning.planned == map_.version) return;
    std::vector<topology::PrimaryChoice> choices;
    for (const PartitionIndex partition : topology::without_primary(map_)) {
      choices.push_back({.partition = partition, .synced = {}});
    }
    const auto indexes = [this](NodeNumber node) { return index_state_in(view_.look(node).flags); };
    std::vector<topology::PrimaryStep> steps =
        topology::choose_primaries(map_, topology::Among::all, choices, indexes);
    if (!steps.empty()) {
      orders_.changes.emplace_back(topology::SetPrimaries{.steps = std::move(steps)});
      return;
    }
    orders_.changes = topology::end_stranded_moves(map_);
    if (!orders_.changes.empty() || is_being_replaced()) return;
    if (topology::are_moves_paused(map_)) {
      orders_.changes = topology::changes_of(topology::make_pause(map_));
    } else if (map_.shares_data()) {
      if (!plan_moves(planning, healer, guard)) return;
    } else {
      const topology::Plan plan = topology::make_plan(map_);
      orders_.changes = topology::changes_without_data(plan);
      obsolete_placement_settings(plan);
    }
    if (orders_.changes.empty()) planning.planned = map_.version;
    std::erase_if(orders_.changes,
                  [this](const topology::MapChange& change) { return !may_be_removed(change); });
    topology::forget_blocked_rejoiners(map_, orders_.changes);
  }

  void look_at_split(SplitDriver& driver, MoveGuard& guard) {
    const bool has_room = guard.allows_split(healing_facts());
    if (!topology::is_unsplit(map_) || !orders_.changes.empty()) return;
    const bool are_ready = std::ranges::all_of(map_.members, [this](const Member& member) {
      const MemberView seen = view_.look(member.number);
      // A member that died just before the last join still looks alive, but lacks the map.
      return (member.number == self_ || (seen.is_here(member) && !seen.lacks_map)) &&
             has_loaded(seen) && (seen.flags & membership::Notes::kDeclinesPartitions) == 0;
    });
    const bool may_begin = are_ready && has_room && orders_.withhold.empty();
    if (auto change = driver.decide(map_, may_begin, limits_.now_us)) {
      orders_.changes.push_back(*std::move(change));
    }
  }

  // The record comes first, because another change may bring the former master back. It is a
  // SetSetting, which all releases know.
  void record_client_master(MasterTenure& tenure) {
    if (!map_.is_founded()) return;
    const NodeNumber master = topology::client_master(map_);
    if (tenure.node != master) tenure = {.node = master, .since_us = limits_.now_us};
    const auto record = topology::record_client_master(map_, choose_client_master(tenure));
    if (!record) return;
    orders_.changes.insert(orders_.changes.begin(),
                           topology::SetSetting{.name = record->name, .value = record->value});
  }

  [[nodiscard]] Orders take() { return std::move(orders_); }

 private:
  [[nodiscard]] HealingFacts healing_facts() const {
    return {.map = map_,
            .configuration = configuration_,
            .view = view_,
            .self = self_,
            .now_us = limits_.now_us};
  }

  // Returns false if all remaining moves wait: for the rate limit, or for room or healthy nodes.
  [[nodiscard]] bool plan_moves(Planning& planning, const Healer& healer, MoveGuard& guard) {
    size_t at_once = moves_at_once();
    const uint32_t rate = at_once == topology::kAllAtOnce ? 0 : topology::moves_per_second(map_);
    // A rate limit already spaces the moves out.
    const bool gathers = at_once != topology::kAllAtOnce && rate == 0;
    if (gathers && limits_.now_us < planning.next_us) return false;
    const size_t allowed = planning.rate.allowed(rate, limits_.now_us);
    if (allowed == 0 && planning.waited == map_.version) return false;
    if (rate != 0) at_once = std::min(at_once, topology::moves_under_way(map_) + allowed);
    const size_t room = at_once - std::min(at_once, topology::moves_under_way(map_));
    // The guard drops the moves of unmeasured partitions, so they must not take up the whole batch.
    const size_t extra = room > 0 && at_once != topology::kAllAtOnce ? unmeasured_partitions() : 0;
    topology::Plan plan = topology::make_plan(map_, at_once + extra);
    if (!plan.moves.empty()) planning.next_us = limits_.now_us + limits_.between_plans_us;
    // Primaries transfer these partitions themselves, so that no request is interrupted.
    plan.handovers.clear();
    const size_t wanted = plan.moves.size();
    // A cluster without keys is being set up, and should be ready soon.
    const bool awaits_health = limits_.delays_moves && at_once != topology::kAllAtOnce;
    if (awaits_health || healer.expects_replacement(healing_facts())) plan.moves.clear();
    orders_.changes = guard.admit(healing_facts(), plan.moves);
    if (!orders_.changes.empty()) return true;
    if (extra > 0 && plan.moves.size() > room) plan.moves.resize(room);
    planning.rate.take(plan.moves.size(), rate, limits_.now_us);
    orders_.changes = topology::changes_of(plan);
    if (plan.moves.size() < wanted) return !orders_.changes.empty();
    if (allowed > 0) {
      obsolete_placement_settings(plan);
    } else if (orders_.changes.empty()) {
      planning.waited = map_.version;
      return false;
    }
    return true;
  }

  // A member that declines partitions stays up, but it is stopping or its disk takes no writes.
  [[nodiscard]] NodeNumber choose_client_master(const MasterTenure& tenure) const {
    const auto declines = [this](NodeNumber node) {
      return (view_.look(node).flags & membership::Notes::kDeclinesPartitions) != 0 ||
             (topology::is_degraded(map_, node) &&
              !QUORIS_PLANTED("health: a degraded node stays the clients' master"));
    };
    const auto is_fit = [&](const Member& member) {
      return member.state == MemberState::up &&
             view_.look(member.number).liveness == Liveness::alive && !declines(member.number);
    };
    const NodeNumber master = tenure.node;
    const bool is_new = limits_.now_us < tenure.since_us + kMasterTenureMinUs;
    const std::vector<NodeNumber> preferred = topology::preferred_primaries(map_);
    if ((is_new || topology::contains(preferred, master)) && !declines(master)) return master;
    // Clients return to the primary rack only after partitions have, which shows that it serves.
    for (const topology::Partition& partition : map_.partitions) {
      const NodeNumber node = partition.primary.node;
      if (topology::contains(preferred, node) && is_fit(*map_.find(node))) return node;
    }
    if (!declines(master)) return master;
    const auto successor = std::ranges::find_if(map_.members, is_fit);
    return successor != map_.members.end() ? successor->number : master;
  }

  void obsolete_placement_settings(const topology::Plan& plan) {
    if (!plan.is_settled() || plan.blocked > 0) return;
    std::ranges::move(topology::obsolete_placement_settings(map_),
                      std::back_inserter(orders_.changes));
  }

  [[nodiscard]] static bool has_disk(const MemberView& seen) {
    return (seen.flags & membership::Notes::kDiskFailing) == 0;
  }

  [[nodiscard]] bool is_right(const Member& member, int64_t clock_offset_us) const {
    const int64_t limit = member.state == MemberState::stale
                              ? limits_.clock_limit_us * kClockBackPercent / 100
                              : limits_.clock_limit_us;
    return clock_offset_us <= limit && clock_offset_us >= -limit;
  }

  // A member that has just started reports no offset, so it is compared with the leader's clock.
  [[nodiscard]] static std::optional<int64_t> offset_us(const MemberView& seen) {
    return seen.clock_offset_us ? seen.clock_offset_us : seen.clock_to_leader_us;
  }

  // A member whose clock offset is unknown may be neither unfit nor fit.
  [[nodiscard]] bool is_unfit(const Member& member, const MemberView& seen) const {
    const std::optional<int64_t> offset = offset_us(seen);
    const bool is_loading = map_.shares_data() && (seen.flags & membership::Notes::kLoading) != 0;
    return !has_disk(seen) || is_loading || (offset && !is_right(member, *offset));
  }

  [[nodiscard]] bool is_fit(const Member& member, const MemberView& seen) const {
    const std::optional<int64_t> offset = offset_us(seen);
    return has_disk(seen) && offset && is_right(member, *offset);
  }

  // A member that is up needs no such check, because it requests no lease while it loads.
  [[nodiscard]] bool has_loaded(const MemberView& seen) const {
    return !map_.shares_data() || (seen.flags & membership::Notes::kHasLoaded) != 0;
  }

  // Returns true if a down or stale member may be marked up.
  [[nodiscard]] bool may_return(const Member& member, const MemberView& seen) const {
    return is_fit(member, seen) && has_loaded(seen);
  }

  // There is no limit if every node with replicas is known to have no keys.
  [[nodiscard]] size_t moves_at_once() const {
    const std::vector<topology::Holding> holdings = topology::holdings(map_);
    const bool is_empty = std::ranges::all_of(holdings, [this](const topology::Holding& holding) {
      const MemberView seen = view_.look(holding.node);
      return holding.replica == 0 || (has_loaded(seen) && seen.keys == uint64_t{0});
    });
    return is_empty ? topology::kAllAtOnce : limits_.moves_at_once;
  }

  [[nodiscard]] size_t unmeasured_partitions() const {
    if (QUORIS_PLANTED("healing: a partition of unknown size holds up other moves")) return 0;
    return static_cast<size_t>(std::ranges::count_if(
        map_.partitions, [this](const auto& one) { return is_unmeasured(map_, one); }));
  }

  void look_at_self(const Member& member) {
    const MemberView seen = view_.look(self_);
    const bool is_stale = member.state == MemberState::stale;
    if (is_unfit(member, seen) || (is_stale && !is_fit(member, seen)) || member.departs ||
        is_excluded(map_, self_) || (seen.flags & membership::Notes::kLeaving) != 0) {
      orders_.hand_over = true;
    }
    // The leader needs no liveness check.
    const bool is_away = is_stale || member.state == MemberState::down;
    if (is_away ? may_return(member, seen) : member.state == MemberState::joining) {
      change(member, MemberState::up, seen);
    }
  }

  void look_at(const Member& member, const MemberView& seen) {
    // If a later boot is down, the boot that the map names has ended too.
    const bool is_gone = (seen.liveness == Liveness::down && seen.boot >= member.boot) ||
                         (seen.flags & membership::Notes::kLeaving) != 0;
    switch (member.state) {
      case MemberState::joining:
        if (is_gone) {
          change(member, MemberState::down, seen);
        } else if (seen.is_here(member) && !is_unfit(member, seen) &&
                   !topology::awaits_host_name(map_, member) &&
                   !topology::awaits_declaration(map_, member)) {
          // Admission has already checked its clock.
          change(member, MemberState::up, seen);
        }
        return;
      case MemberState::down:
        if (QUORIS_PLANTED("control: who is back stays down")) return;
        if (is_gone || !seen.is_here(member)) return;
        if (may_return(member, seen)) {
          change(member, MemberState::up, seen);
        } else if (is_unfit(member, seen)) {
          change(member, MemberState::stale, seen);
        }
        return;
      case MemberState::stale:
        orders_.withhold.push_back(member.number);
        if (is_gone) {
          end_service(member, MemberState::down, seen);
        } else if (seen.is_here(member) && may_return(member, seen)) {
          change(member, MemberState::up, seen);
        }
        return;
      case MemberState::up:
      case MemberState::leaving:
        if (is_gone) {
          end_service(member, MemberState::down, seen);
        } else if (seen.was_heard && seen.boot == member.boot && is_unfit(member, seen)) {
          end_service(member, MemberState::stale, seen);
        } else if (!is_fit(member, seen)) {
          // After a start its clock is not known for a moment.
          orders_.withhold.push_back(member.number);
        }
        return;
    }
  }

  void end_service(const Member& member, MemberState to, const MemberView& seen) {
    orders_.withhold.push_back(member.number);
    if (seen.is_lease_over) change(member, to, seen);
  }

  void change(const Member& member, MemberState to, const MemberView& seen) {
    // If it came up while it departs, it would disconnect its clients.
    if (member.state == MemberState::down && topology::is_vacated(map_, member)) {
      return orders_.changes.push_back(topology::cancel_departure(map_, member));
    }
    if (member.state == MemberState::joining) {
      std::ranges::move(topology::mark_joiner(map_, member), std::back_inserter(orders_.changes));
      std::ranges::move(topology::inherit_placement(map_, member),
                        std::back_inserter(orders_.changes));
    }
    const Incarnation incarnation = seen.boot == member.boot
                                        ? std::max(member.incarnation, seen.incarnation)
                                        : member.incarnation;
    if (member.state == MemberState::down) {
      if (auto mark = topology::mark_returned(map_, member)) orders_.changes.push_back(*mark);
    }
    orders_.changes.emplace_back(topology::ChangeState{
        .member = {.number = member.number, .boot = member.boot, .version = map_.version},
        .from = member.state,
        .to = to,
        .incarnation = incarnation});
  }

  // Returns true if a joining node has the name of a down member, whose replicas it will take.
  [[nodiscard]] bool is_being_replaced() const {
    return std::ranges::any_of(map_.members, [this](const Member& member) {
      const Member* successor = topology::successor_of(map_, member);
      return successor != nullptr && successor->state == MemberState::joining;
    });
  }

  // --- Raft's members ---------------------------------------------------------------------------
  void order(const raft::Change& change) { orders_.configuration = change; }

  [[nodiscard]] bool add_or_remove() {
    for (const Member& member : map_.members) {
      const NodeNumber node = member.number;
      if (configuration_.is_voter(node) || configuration_.is_learner(node)) continue;
      order({.kind = raft::ChangeKind::add_learner, .node = node});
      return true;
    }
    for (const auto* nodes : {&configuration_.learners, &configuration_.voters}) {
      for (const NodeNumber node : *nodes) {
        if (map_.find(node) != nullptr) continue;
        if (node == self_) {
          orders_.hand_over = true;
          continue;
        }
        order({.kind = raft::ChangeKind::remove, .node = node});
        return true;
      }
    }
    return false;
  }

  // A responsive voter must have acknowledged the current map: a voter that died just before a
  // LEAVE still looks alive, and the smaller configuration might need it.
  [[nodiscard]] VoterFitness fitness_to_vote(const Member& member) const {
    const MemberView seen = view_.look(member.number);
    const uint64_t away_us = member.state == MemberState::down ? seen.down_us
                             : has_disk(seen)                  ? 0
                                                               : seen.silent_us;
    return {.is_promotable = member.state == MemberState::up && seen.is_here(member),
            .is_responsive = seen.is_here(member) && has_disk(seen) && !seen.lacks_map,
            .is_long_away = away_us >= limits_.voter_away_us};
  }

  // A member must stop voting before its removal, and a leader never removes itself.
  [[nodiscard]] bool may_be_removed(const topology::MapChange& change) const {
    const auto* removal = std::get_if<topology::RemoveMember>(&change);
    if (removal == nullptr) return true;
    const NodeNumber node = removal->member.number;
    // A departing member must first merge the keys that it brought into the cluster.
    if (map_.is_merging() && topology::contains(topology::awaited_members(map_), node)) {
      return false;
    }
    return node != self_ && !configuration_.is_voter(node) && !may_hold_hints(*map_.find(node));
  }

  // Nobody else has its hints, and it cannot report them while it is down or loads its data.
  [[nodiscard]] bool may_hold_hints(const Member& member) const {
    if (member.state == MemberState::down) {
      return !topology::is_removed(map_, member) &&
             !QUORIS_PLANTED("control: a leaver that is down is dropped");
    }
    const MemberView seen = view_.look(member.number);
    return !has_loaded(seen) || (seen.flags & membership::Notes::kHasHints) != 0;
  }

  const topology::ClusterMap& map_;
  const raft::Configuration& configuration_;
  const LeaderView& view_;
  NodeNumber self_;
  const LeaderLimits& limits_;
  Orders orders_;
};

}  // namespace

Orders LeaderPolicy::decide(const topology::ClusterMap& map,
                            const raft::Configuration& configuration, const LeaderView& view,
                            NodeNumber self, const LeaderLimits& limits) {
  Decider decider(map, configuration, view, self, limits);
  decider.look_at_members();
  decider.look_at_links();
  decider.look_at_voters();
  decider.look_at_healing(healer_);
  decider.look_at_room(guard_);
  decider.look_at_partitions(planning_, healer_, guard_);
  decider.look_at_split(split_, guard_);
  decider.record_client_master(master_);
  return decider.take();
}

}  // namespace quoris::control
