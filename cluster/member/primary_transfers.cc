#include "cluster/member/primary_transfers.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/primaries.h"

namespace quoris::member {

namespace {

// The most partitions that one check transfers for balance.
constexpr size_t kForBalanceAtOnce = 128;

// Within this time a short build ends, a failed FT.ALTER is withdrawn, and gossip shows whether the
// replicas have failed too. Queries wait meanwhile, by default for up to ten seconds.
constexpr uint64_t kOutrankedUsMax = 2'000'000;

// A log lags alone if its lag reaches both this time and this multiple of the others' fsyncs.
constexpr uint64_t kLogLagUsMin = 100'000;
constexpr uint64_t kLogLagRatio = 4;
// Writers wait this long for such a log. A shorter time hands partitions over for a hiccup, or
// before the others have reported that their fsyncs are just as slow.
constexpr uint64_t kSlowLogUs = 1'000'000;

}  // namespace

bool PrimaryTransfers::judge_log(uint64_t lag_us, Clock& clock) {
  if (lag_us < kLogLagUsMin && slow_log_us_ == 0) return false;
  const uint64_t now_us = clock.monotonic_ns() / kNsPerUs;
  if (now_us < judged_us_ + timing().tick_us) return false;
  const uint64_t step_us = now_us - std::exchange(judged_us_, now_us);
  const uint64_t usual_us = member_.usual_sync_us();
  if (usual_us == 0 || lag_us < std::max(kLogLagUsMin, kLogLagRatio * usual_us)) {
    slow_log_us_ -= std::min(slow_log_us_, step_us);
    return false;
  }
  const uint64_t total_us = slow_log_us_ == 0 ? 0 : slow_log_us_ + step_us;
  slow_log_us_ = std::min(std::max(total_us, lag_us), kSlowLogUs);
  return slow_log_us_ == kSlowLogUs && !QUORIS_PLANTED("pacing: a slow primary stays");
}

void PrimaryTransfers::give_all(bool gives_all) {
  if (gives_all == gives_all_) return;
  gives_all_ = gives_all;
  member_.decline_partitions(gives_all);
  checked_us_ = 0;
  balanced_ = LogIndex{0};
}

void PrimaryTransfers::note_map(uint64_t now_us) {
  const topology::ClusterMap& map = member_.map();
  if (map.version == seen_) return;
  const LogIndex before = std::exchange(seen_, map.version);
  const auto led = static_cast<size_t>(std::ranges::count_if(
      map.partitions,
      [this](const topology::Partition& one) { return one.primary.node == member_.number(); }));
  const bool has_more = std::exchange(led_, led) < led;
  // Pause balancing after gaining partitions or a member change: a new node can't serve at once.
  const auto is_new = [before](const topology::Member& one) { return one.changed > before; };
  if (!has_more && std::ranges::none_of(map.members, is_new)) return;
  rests_until_us_ = now_us + timing().balance_pause_us +
                    map.members.size() * timing().balance_pause_per_member_us;
}

void PrimaryTransfers::check(data::Replicator& replicator, uint64_t now_us) {
  note_map(now_us);
  if (checked_us_ != 0 && now_us < checked_us_ + timing().balance_interval_us) return;
  checked_us_ = now_us;
  // Without a leader no new primary can be committed, so draining would only delay requests.
  if (member_.leader() == topology::kNoNode) return;
  wanted_.clear();
  if (gives_all_) {
    choose_of_all(replicator);
  } else {
    if (topology::is_degraded(member_.map(), member_.number())) {
      choose_of_all(replicator);
    } else {
      choose_for_indexes(replicator, now_us);
      if (wanted_.empty()) choose_for_balance(now_us);
    }
    if (wanted_.empty()) choose_requested(replicator, now_us);
    choose_outvoted(replicator);
    if (wanted_.empty() && QUORIS_FAULT_POINT("member: a primary hands over without need")) {
      choose_of_all(replicator);
    }
  }
  for (const topology::PrimaryStep& step : wanted_) {
    replicator.hand_over(step.partition, step.primary);
  }
}

void PrimaryTransfers::choose_of_all(const data::Replicator& replicator,
                                     std::vector<NodeNumber> unfit) {
  const topology::ClusterMap& map = member_.map();
  std::vector<topology::PrimaryChoice> choices;
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    if (map.partitions[i].primary.node != member_.number()) continue;
    const auto partition = static_cast<PartitionIndex>(i);
    choices.push_back({.partition = partition, .synced = replicator.successors(partition)});
  }
  if (choices.empty()) return;
  for (const topology::Member& member : map.members) {
    // A degraded node is a better primary only than one that is stopping or has no disk.
    const bool is_no_better = !gives_all_ && topology::is_degraded(map, member.number);
    if (is_no_better || !member_.is_well(member.number)) unfit.push_back(member.number);
  }
  wanted_ =
      topology::choose_successors(map, member_.number(), unfit, choices,
                                  [this](NodeNumber node) { return member_.index_state(node); });
}

void PrimaryTransfers::choose_for_indexes(const data::Replicator& replicator, uint64_t now_us) {
  const uint64_t since_us = std::exchange(outranked_us_, 0);
  const topology::IndexState own = member_.index_state(member_.number());
  if (!topology::justifies_transfer(own, topology::IndexState::current) ||
      QUORIS_PLANTED("search: a primary without its index keeps its partitions")) {
    return;
  }
  std::vector<NodeNumber> unfit;
  for (const topology::Member& member : member_.map().members) {
    if (member.departs || !topology::justifies_transfer(own, member_.index_state(member.number)))
      unfit.push_back(member.number);
  }
  choose_of_all(replicator, std::move(unfit));
  if (wanted_.empty()) return;
  outranked_us_ = since_us == 0 ? now_us : since_us;
  if (now_us < outranked_us_ + kOutrankedUsMax) wanted_.clear();
}

void PrimaryTransfers::choose_for_balance(uint64_t now_us) {
  const topology::ClusterMap& map = member_.map();
  if (map.version == balanced_ || now_us < rests_until_us_) return;
  if (std::ranges::any_of(map.partitions, &topology::Partition::is_moving)) return;
  wanted_ = topology::make_plan(map, kForBalanceAtOnce).handovers;
  if (wanted_.empty()) balanced_ = map.version;
  std::erase_if(wanted_, [this](const topology::PrimaryStep& step) {
    const bool can_search = topology::allows_balancing(member_.index_state(member_.number()),
                                                       member_.index_state(step.primary)) ||
                            QUORIS_PLANTED("search: balancing ignores indexes");
    return !member_.is_well(step.primary) || !can_search;
  });
}

// Chooses the next healthy replica after this node, so that repeated drills visit every replica.
void PrimaryTransfers::choose_requested(const data::Replicator& replicator, uint64_t now_us) {
  const topology::ClusterMap& map = member_.map();
  const std::string_view request = topology::handover_request(map);
  if (request.empty()) return;
  if (std::exchange(request_, request) != request) requested_us_ = now_us;
  // A request lapses, so that it can't take effect long after its client was told that it failed.
  if (now_us > requested_us_ + timing().transfer_pause_us) return;
  const PartitionIndex partition{0};
  std::vector<NodeNumber> fit = replicator.successors(partition);
  std::erase_if(fit, [&](NodeNumber node) {
    return !topology::can_be_primary(map, node) || map.find(node)->departs ||
           topology::is_degraded(map, node) || !member_.is_well(node);
  });
  if (fit.empty()) return;
  const auto rank = [this](NodeNumber node) {
    return std::tuple(member_.index_state(node), node <= member_.number(), node);
  };
  wanted_.push_back({.partition = partition,
                     .epoch = map.partitions.front().epoch,
                     .primary = std::ranges::min(fit, {}, rank)});
}

void PrimaryTransfers::choose_outvoted(const data::Replicator& replicator) {
  const topology::ClusterMap& map = member_.map();
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const auto partition = static_cast<PartitionIndex>(i);
    const std::optional<NodeNumber> next = replicator.outvoted_by(partition);
    if (!next || !member_.is_well(*next)) continue;
    std::erase_if(wanted_, [=](const auto& step) { return step.partition == partition; });
    wanted_.push_back({.partition = partition, .epoch = map.partitions[i].epoch, .primary = *next});
  }
}

void PrimaryTransfers::note_drained(PartitionIndex partition, Epoch epoch) {
  const auto wanted = std::ranges::find_if(wanted_, [&](const topology::PrimaryStep& step) {
    return step.partition == partition && step.epoch == epoch;
  });
  if (wanted != wanted_.end()) drained_.push_back(*wanted);
}

void PrimaryTransfers::propose() {
  if (drained_.empty()) return;
  topology::SetPrimaries change;
  change.steps.swap(drained_);
  member_.propose(change, [](const auto& /*result*/) {});
}

bool PrimaryTransfers::is_through() const {
  const topology::ClusterMap& map = member_.map();
  return std::ranges::none_of(map.partitions, [&](const topology::Partition& partition) {
    const auto can_lead = [&](NodeNumber node) {
      return node != member_.number() && topology::can_be_primary(map, node) &&
             member_.is_well(node);
    };
    return partition.primary.node == member_.number() &&
           std::ranges::any_of(partition.replicas, can_lead);
  });
}

}  // namespace quoris::member
