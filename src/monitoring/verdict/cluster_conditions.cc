#include "monitoring/verdict/cluster_conditions.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/split.h"
#include "config/declared/migration.h"
#include "monitoring/parts.h"
#include "monitoring/verdict/absent_members.h"
#include "monitoring/verdict/loss_conditions.h"
#include "monitoring/verdict/node_conditions.h"
#include "routing/shared_data.h"
#include "view/cluster_replies.h"
#include "view/failures.h"
#include "view/move_watch.h"
#include "view/node_figures.h"

namespace quoris::server {
namespace {

constexpr uint64_t kGossipDelayMaxUs = 3'000'000;
constexpr int64_t kClockSkewMaxUs = 100'000;
constexpr uint64_t kReplicaLagMaxUs = 1'000'000;
constexpr uint64_t kUndecidedTransactionMaxS = 10;

void add_member_state(const ClusterView& view, size_t index, Verdict& verdict) {
  using enum member::DisplayState;
  const topology::Member& member = view.map().members[index];
  const member::DisplayState state = view.statuses[index].state;
  if (is_vacated(view.map(), member) && !holds_replicas(view.map(), member.number)) return;
  if (state == joining || state == leaving) {
    verdict.add(Condition::not_settled,
                fmt::format("{} is {}", member.name, member::name_of(state)));
  } else if (state == alive && topology::is_degraded(view.map(), member.number)) {
    verdict.add(Condition::member_degraded,
                fmt::format("{} is DEGRADED ({})", member.name,
                            name_of(topology::degradation_of(view.map(), member.number))));
  }
}

void add_peer_report(const member::Member& cluster, const topology::Member& peer,
                     const member::MemberStatus& status, Verdict& verdict) {
  if (QUORIS_PLANTED("verdict: the conditions of other members are ignored")) return;
  const auto reported = cluster.conditions_of(peer.number);
  if (reported && status.is_linked) {
    for (const ReportedCondition& condition : *reported) verdict.add(condition, peer.name);
  } else if (is_in_service(status)) {
    verdict.add(Condition::member_silent, peer.name + " has not reported its conditions");
  }
}

void add_members(MonitoringParts& node, const ClusterView& view, const PlanStatus& shown,
                 Verdict& verdict) {
  const std::vector<topology::Member>& members = view.map().members;
  for (size_t i = 0; i < members.size(); ++i) {
    add_member_state(view, i, verdict);
    if (members[i].program != members.front().program) verdict.add(Condition::mixed_versions);
    if (members[i].number == view.self) continue;
    add_peer_report(*node.runtime.cluster(), members[i], view.statuses[i], verdict);
    const int64_t skew_us = std::abs(shown.details[i].clock_offset_us.value_or(0));
    if (skew_us <= kClockSkewMaxUs) continue;
    verdict.add(Condition::clock_skew,
                fmt::format("the clocks of {} and {} differ by {} ms", shown_name(node),
                            members[i].name, skew_us / 1'000));
  }
}

// An empty result stands for the condition's general cause.
std::string unavailability_cause(const ClusterView& view, const ClusterStats& stats) {
  if (view.leader == topology::kNoNode) return "there is no leader";
  const size_t partitions = view.map().partitions.size();
  const size_t affected = topology::kSlots - stats.slots_assigned + stats.slots_down;
  if (affected == 0) return {};
  if (affected == topology::kSlots) return "all keys lack a primary or a majority of replicas";
  return fmt::format("the keys in {} of {} partitions lack a primary or a majority of replicas",
                     affected * partitions / topology::kSlots, partitions);
}

void add_availability(const ClusterView& view, const PlanStatus& shown, Verdict& verdict) {
  if (const ClusterStats stats = cluster_stats(view);
      !stats.is_ok && !verdict.has(Condition::forming))
    verdict.add(Condition::keys_unavailable, unavailability_cause(view, stats));
  for (size_t i = 0; i < shown.details.size(); ++i) {
    if (!is_in_service(view.statuses[i]) || !shown.details[i].has_damaged_replicas) continue;
    verdict.add(Condition::keys_unavailable,
                "a failover waits, because the live replicas may lack acknowledged writes");
  }
}

void add_redundancy(const topology::ClusterMap& map, const PlanStatus& shown, Verdict& verdict) {
  // A node that never had a peer is judged like a standalone node.
  const bool had_peers = map.members.size() > 1 || raw(map.next_number) > 2;
  if (had_peers && map.replication_in_force < map.replication_wanted &&
      !QUORIS_PLANTED("verdict: a cluster with too few replicas is green")) {
    verdict.add(Condition::too_few_replicas,
                fmt::format("keys have only {} of {} replicas", map.replication_in_force,
                            map.replication_wanted));
  }
  if (shown.failures_tolerated == 0) {
    if (map.members.size() > 2 && !verdict.is_unavailable)
      verdict.add(Condition::no_failure_tolerated);
    return;
  }
  const auto add_domain = [&verdict](const DomainLoss& loss, std::string_view kind) {
    if (loss.domains < 2 || loss.is_survived || loss.is_unknown) return;
    verdict.add(Condition::placement_risk,
                fmt::format("the loss of one {} can make keys unavailable", kind));
  };
  add_domain(shown.losses.rack, "rack");
  add_domain(shown.losses.host, "host");
}

// Any change of the map, even of a user, voids the primaries' counts of partitions that are behind.
// Their counts of spare replicas last, and a full one also says that all replicas are in sync.
void infer_replicas_in_sync(const topology::ClusterMap& map, PlanStatus& shown) {
  if (map.replication_in_force <= 2) return;
  const auto all_spare = static_cast<uint32_t>((map.replication_in_force - 1) / 2);
  for (member::MemberDetails& details : shown.details) {
    if (details.spare_replicas != all_spare) continue;
    details.behind = details.behind.value_or(0);
    details.map_version = raw(map.version);
  }
}

// Says why a cluster with nothing to move or to resync is not settled.
std::string unsettled_cause(const topology::ClusterMap& map, const PlanStatus& shown) {
  const auto held = topology::holdings(map);
  for (size_t i = 0; i < map.members.size(); ++i) {
    const topology::Member& member = map.members[i];
    if (held[i].replica > 0 && topology::contains(shown.suspects, member.number))
      return member.name + " doesn't answer";
    const member::MemberDetails& details = shown.details[i];
    if (held[i].primary > 0 && (!details.behind || details.map_version != raw(map.version)))
      return member.name + " has not reported its replicas yet";
  }
  for (const topology::Member& member : map.members) {
    if (!topology::can_be_primary(map, member.number)) continue;
    if (topology::is_degraded(map, member.number)) return member.name + " is DEGRADED";
    if (is_waiting_newcomer(map, member.number)) return member.name + " has just joined";
  }
  return "see NODES and CLUSTER PLAN";
}

void add_plan(const ClusterView& view, const PlanStatus& shown, Verdict& verdict) {
  const topology::ClusterMap& map = view.map();
  const topology::SplitStatus split = topology::split_status(map);
  if (!split.detail.empty() && split.state != "unsplit") {
    verdict.add(Condition::splitting,
                fmt::format("a split is {} ({})", split.state == "due" ? "due" : "under way",
                            split.detail));
  }
  const PlanState state = plan_state(map, shown);
  // Voters are added after the replicas have arrived, and the plan doesn't wait for them.
  if (state.is_settled && (shown.failures_tolerated > 0 || failures_tolerated_then(map) == 0))
    return;
  const uint64_t behind = state.behind.value_or(0);
  const size_t to_move = shown.plan.moving + shown.plan.moves.size();
  const size_t to_transfer = shown.plan.handovers.size();
  const bool has_counts = state.down + behind + to_move + to_transfer > 0;
  if (!has_counts && verdict.has(Condition::splitting)) return;
  const std::string why =
      has_counts ? fmt::format(
                       "replicas down: {}, partitions behind: {}, to move: {}, "
                       "primaries to transfer: {}; {}",
                       state.down, behind, to_move, to_transfer,
                       shown.moves.is_paused ? "rebalancing is paused" : "see CLUSTER PLAN")
                 : unsettled_cause(map, shown);
  ActiveCondition& added =
      verdict.add(Condition::not_settled, fmt::format("not settled ({})", why));
  if (do_absences_explain_plan(view, shown)) blame_absence(added);
}

void add_replication(MonitoringParts& node, const ClusterView& view, Verdict& verdict) {
  const member::Replication& replication = node.shared_data->replication();
  for (const member::PeerProgress& progress : replication.peer_progress()) {
    const topology::Member* const peer = view.map().find(progress.node);
    if (peer == nullptr || !progress.is_linked) continue;
    if (progress.is_full && !node.storage.memory_limit().eviction_rule())
      verdict.add(memory_full_condition(node), {}, peer->name);
    if (progress.lag_us <= kReplicaLagMaxUs) continue;
    ActiveCondition& lagging = verdict.add(
        Condition::replica_lagging,
        fmt::format("the replicas on {} are {} ms behind", peer->name, progress.lag_us / kUsPerMs));
    if (is_absent(view, peer->number)) blame_absence(lagging);
  }
  if (replication.transaction_stats().prepare_age_seconds > kUndecidedTransactionMaxS)
    verdict.add(Condition::transaction_stuck);
}

void add_healing(const ClusterView& view, Verdict& verdict) {
  const topology::ClusterMap& map = view.map();
  for (const topology::Member& member : map.members) {
    if (!member.departs && is_excluded(map, member.number)) {
      verdict.add(Condition::member_vacated,
                  member.name + " gets no replicas until it has worked for `heal-after`");
    }
    if (!is_vacated(map, member)) continue;
    ActiveCondition& vacated =
        verdict.add(Condition::member_vacated,
                    member.name + " is vacated, and blocks splits and FAILOVER while it is listed");
    vacated.next = outlook_of_vacated(map, member);
    if (is_absent(view, member.number)) blame_absence(vacated);
  }
  // Without a further member, neither setting has an effect.
  if (is_healing_unconfirmed(map) && map.members.size() > map.replication_wanted)
    verdict.add(Condition::healing_off);
}

void advise_split(const ClusterView& view, Verdict& verdict) {
  if (!verdict.has(Condition::memory_high) && !verdict.has(Condition::memory_full)) return;
  if (!topology::is_unsplit(view.map()) || verdict.has(Condition::splitting)) return;
  const auto alive =
      std::ranges::count(view.statuses, member::DisplayState::alive, &member::MemberStatus::state);
  if (static_cast<size_t>(alive) > view.map().replication_wanted)
    verdict.add(Condition::split_advised);
}

}  // namespace

void add_cluster_conditions(MonitoringParts& node, Verdict& verdict) {
  const ClusterView view = node.runtime.cluster()->view();
  const topology::ClusterMap& map = view.map();
  if (!map.is_founded()) return;
  PlanStatus shown = present_plan(node, view);
  if (node.moves->unchanged_us() > kGossipDelayMaxUs) infer_replicas_in_sync(map, shown);
  add_members(node, view, shown, verdict);
  add_loss_conditions(map, node.runtime.values(), verdict);
  add_availability(view, shown, verdict);
  add_redundancy(map, shown, verdict);
  add_plan(view, shown, verdict);
  if (node.shared_data != nullptr && node.shared_data->has_begun())
    add_replication(node, view, verdict);
  add_healing(view, verdict);
  add_absent_members(view, shown, verdict);
  advise_split(view, verdict);
}

}  // namespace quoris::server
