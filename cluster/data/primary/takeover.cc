#include "cluster/data/primary/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/primary/progress.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/rejoin.h"

namespace quoris::data {

namespace {

// How often the timeout of a fetch doubles.
constexpr unsigned kFetchDoublings = 5;

// After this many failed fetches a result table is no longer a reason to fetch.
constexpr unsigned kResultsFetchesMax = 2;

// A takeover whose resync takes longer gives way to a replica that needs none.
constexpr uint64_t kLongResyncUs = 500'000;

// Returns true if the node was given up. A takeover doesn't wait for such a
// node, even if that loses writes.
bool is_gone(const topology::ClusterMap& map, NodeNumber node) {
  const topology::Member* member = map.find(node);
  if (member == nullptr || topology::is_given_up(map, *member)) return true;
  return QUORIS_PLANTED("data: a leaving node that is down is given up") && member->departs &&
         member->state == topology::MemberState::down;
}

bool is_above(const Position& one, const Position& other) {
  if (QUORIS_PLANTED("data: the highest count wins a takeover")) return one.count > other.count;
  return one > other;
}

}  // namespace

Takeover::Choice Takeover::choose(bool with_truncated, bool with_own) const {
  std::vector<std::pair<NodeNumber, const ReplicaState*>> replica_states;
  Choice choice;
  for (const NodeNumber node : entry_.replicas) {
    const auto position_report = position_reports_.find(node);
    if (node == context_.self()) {
      if (with_own) replica_states.emplace_back(node, &replica_.state());
    } else if (position_report != position_reports_.end()) {
      replica_states.emplace_back(node, &position_report->second.state);
    } else if (is_gone(context_.map(), node) &&
               !QUORIS_PLANTED("data: a removed node is waited for")) {
      ++choice.answered;
      ++choice.lacking;
    } else if (topology::is_removed(context_.map(), *context_.map().find(node))) {
      ++choice.removed;
    }
  }
  // A tie goes to a replica with a result table, and then to this node's, which needs no copying.
  const auto rank = [this](NodeNumber node) {
    return std::pair(has_results(node), node == context_.self());
  };
  for (const auto& [node, state] : replica_states) {
    if (state->completeness == Completeness::partial || (!state->is_complete() && !with_truncated))
      continue;
    const bool is_better =
        is_above(state->position, choice.position) || rank(node) > rank(choice.best);
    if (choice.best != NodeNumber{0} &&
        (is_above(choice.position, state->position) || !is_better)) {
      continue;
    }
    choice.best = node;
    choice.position = state->position;
  }
  for (const auto& [node, state] : replica_states) {
    ++choice.answered;
    // An incomplete replica counts if the best replica has every write that it may have
    // acknowledged.
    const bool counts = state->is_complete() ||
                        (choice.best != NodeNumber{0} && state->claim <= choice.position) ||
                        QUORIS_PLANTED("data: a shortened copy counts in a takeover");
    ++(counts ? choice.counted : choice.lacking);
    const uint64_t flags = counts ? flags_of(node) : 0;
    if ((flags & PositionReport::kIsUnconfirmed) != 0) ++choice.unconfirmed;
    if ((flags & PositionReport::kAwaitsPeers) != 0) ++choice.awaiting;
    const bool is_blank =
        state->completeness == Completeness::partial && state->claim == Position();
    ++(counts || is_blank ? choice.sure : choice.damaged);
  }
  return choice;
}

void Takeover::decide() {
  if (phase_ != Phase::gathering || replica_.is_installing()) return;
  size_t majority = entry_.replicas.size() / 2 + 1;
  if (QUORIS_PLANTED("data: one copy decides a takeover")) majority = 1;
  const Choice choice = choose(false);
  const size_t needed = QUORIS_PLANTED("data: a majority is enough where none is whole")
                            ? majority
                            : entry_.replicas.size();
  if (choice.best != NodeNumber{0} && choice.counted >= majority) {
    if (awaits_intact(choice) || awaits_restarted()) return;
    if (choice.best == context_.self() && !has_results(choice.best))
      return take_with_results(choice);
    take(choice);
  } else if (choice.answered >= needed || can_skip_removed(choice)) {
    choose_the_rest(choice.lacking);
  } else if (const size_t unusable = unusable_replicas(); unusable > 0) {
    QUORIS_REACHED("data: a takeover skips a node in quarantine");
    choose_the_rest(choice.lacking + unusable);
  }
}

bool Takeover::has_results(NodeNumber node) const {
  if (node == context_.self()) return !replica_.results().is_lost();
  const auto report = position_reports_.find(node);
  return report != position_reports_.end() && report->second.has_results() &&
         failed_fetches_ < kResultsFetchesMax;
}

// REQUIRES: the node is this one, or has reported.
uint64_t Takeover::flags_of(NodeNumber node) const {
  return node == context_.self() ? replica_.trust_flags() : position_reports_.at(node).request;
}

// Returns true while a missing replica, even one that is down, may have writes that an unconfirmed
// one has lost. A replica ends the wait with its next report, which a stalled disk may delay.
bool Takeover::awaits_intact(const Choice& choice) const {
  if (choice.awaiting == 0) return false;
  const size_t replicas = entry_.replicas.size();
  return choice.answered < replicas && choice.counted - choice.awaiting <= replicas / 2 &&
         context_.now_us() < began_us_ + member::kUnconfirmedWaitUs && unusable_replicas() == 0 &&
         !QUORIS_PLANTED("restore: an unconfirmed replica decides a takeover at once");
}

// Prefers a replica with a result table, if that is safe, to this node's, which has no table.
void Takeover::take_with_results(const Choice& own) {
  const Choice others = choose(false, false);
  if (has_results(others.best) && may_discard_own(others)) {
    QUORIS_REACHED("data: a restarted primary discards changes to get a result table");
    return take(others);
  }
  if (has_any_results() && waits_for_missing()) return;
  take(own);
}

// Returns true if no change that only this node has was acknowledged. A majority without this node
// has all that was on a quorum. The state tells of writes at ONE, but only for its last epoch.
bool Takeover::may_discard_own(const Choice& others) const {
  const ReplicaState& own = replica_.state();
  const bool has_answered_alone =
      own.claim != Position() && !QUORIS_PLANTED("data: a restart discards writes at ONE");
  const size_t unconfirmed =
      QUORIS_PLANTED("restore: a primary discards changes for an unconfirmed replica")
          ? 0
          : others.unconfirmed;
  return others.counted - unconfirmed > entry_.replicas.size() / 2 && !has_answered_alone &&
         others.position.synced == own.position.synced;
}

bool Takeover::has_any_results() const {
  return std::ranges::any_of(entry_.replicas,
                             [this](NodeNumber node) { return has_results(node); });
}

// If all replicas that have reported come from files, they may all be on restored volumes.
bool Takeover::awaits_restarted() {
  return !has_any_results() &&
         !QUORIS_PLANTED("restore: restarted replicas decide a takeover at once") &&
         waits_for_missing();
}

// Returns true, for a limited time, while a replica that is not down has yet to report.
bool Takeover::waits_for_missing() {
  const auto is_missing = [this](NodeNumber node) {
    const topology::Member* const member = context_.map().find(node);
    return node != context_.self() && !position_reports_.contains(node) && member != nullptr &&
           member->state != topology::MemberState::down;
  };
  if (std::ranges::none_of(entry_.replicas, is_missing)) return false;
  if (!wait_until_us_) wait_until_us_ = context_.now_us() + member::timing().result_table_wait_us;
  return context_.now_us() < *wait_until_us_;
}

// Returns true if only removed nodes have not answered, and at least half of the replicas are known
// to have lost no acknowledged write. Every majority includes one replica of that half.
bool Takeover::can_skip_removed(const Choice& choice) const {
  const size_t replicas = entry_.replicas.size();
  return choice.answered + choice.removed == replicas && 2 * choice.sure >= replicas;
}

// A node in quarantine waits for this takeover, so the takeover must not wait for it. Returns the
// number of such replicas if they are a minority, all others have answered, and one has a position.
size_t Takeover::unusable_replicas() const {
  size_t unusable = 0;
  for (const NodeNumber node : entry_.replicas) {
    if (node == context_.self() || position_reports_.contains(node)) continue;
    const topology::Member* const member = context_.map().find(node);
    if (member == nullptr || !topology::has_unusable_files(context_.map(), *member)) return 0;
    ++unusable;
  }
  const bool is_minority = 2 * unusable < entry_.replicas.size() ||
                           QUORIS_PLANTED("loss: a takeover skips a majority in quarantine");
  if (QUORIS_PLANTED("loss: a takeover waits for a node in quarantine")) return 0;
  return is_minority && choose(true).best != NodeNumber{0} ? unusable : 0;
}

bool Takeover::is_held_by_damage() const {
  return phase_ == Phase::gathering && choose(false).damaged > 0;
}

topology::LossKind Takeover::loss_kind() const {
  using topology::LossKind;
  bool is_forced = false;
  size_t partial = 0;
  for (const NodeNumber node : entry_.replicas) {
    const auto report = position_reports_.find(node);
    if (node == context_.self() || report != position_reports_.end()) {
      const ReplicaState& state = node == context_.self() ? replica_.state() : report->second.state;
      if (state.completeness == Completeness::partial) ++partial;
      continue;
    }
    const topology::Member* const member = context_.map().find(node);
    is_forced = member != nullptr && is_removed_by_force(context_.map(), *member);
    if (!is_forced) return LossKind::replicas;
  }
  if (is_forced) return LossKind::acknowledged;
  return partial > entry_.replicas.size() / 2 ? LossKind::replicas : LossKind::log_tails;
}

// Continues with the best replica, and records that writes may be lost. This is the last
// resort, when no majority surely has all acknowledged writes and no other replica will answer.
void Takeover::choose_the_rest(size_t lacking) {
  if (replica_.state().claim != Position())
    QUORIS_REACHED("data: a takeover lacks a complete majority");
  const bool had_data = std::ranges::any_of(position_reports_, [](const auto& position_report) {
    return position_report.second.state.claim != Position();
  });
  const Choice choice = choose(true);
  // If a majority of the replicas was removed, they may have acknowledged writes that are now lost.
  const auto gone = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_gone(context_.map(), node); }));
  const bool is_lost = choice.best != NodeNumber{0} || had_data ||
                       replica_.state().claim != Position() || gone > entry_.replicas.size() / 2;
  if (is_lost && lacking > entry_.replicas.size() / 2) {
    if (!context_.losses().record(index_, {.epoch = entry_.epoch, .kind = loss_kind()})) return;
    ++context_.stats().losses;
    const bool is_partial =
        choice.best == NodeNumber{0} && context_.replica_store().size(index_) > 0;
    context_.log(
        fmt::format("Partition {}: acknowledged writes may be lost, because most of its replicas "
                    "have lost data or were removed; continuing with {}. Keys of this partition "
                    "may be missing or outdated (EXPLAIN <key> shows a key's partition): write "
                    "them again, or restore them from a backup (docs/backup.md)",
                    raw(index_),
                    is_partial ? "a partial replica, which may hold only some keys of a transaction"
                               : "the most up-to-date remaining replica"));
  }
  may_have_lost_ = may_have_lost_ || lacking > entry_.replicas.size() / 2;
  if (choice.best != NodeNumber{0}) return take(choice);
  // No replica has ever had data, or all data is gone.
  phase_ = Phase::complete;
}

void Takeover::take(const Choice& choice) {
  // Other replicas will discard what the chosen one lacks, so no complete replica may be ahead.
  const auto loses_nothing = [&](NodeNumber node) {
    const auto position_report = position_reports_.find(node);
    if (node != context_.self() && position_report == position_reports_.end()) return true;
    if (node == context_.self() && may_discard_own(choose(false, false))) return true;
    const ReplicaState& state =
        node == context_.self() ? replica_.state() : position_report->second.state;
    return !state.is_complete() || state.position <= choice.position;
  };
  QUORIS_INVARIANT(std::ranges::all_of(entry_.replicas, loses_nothing));
  if (choice.best == context_.self()) {
    phase_ = Phase::complete;
    return;
  }
  QUORIS_REACHED("data: a new primary fetches from a replica");
  phase_ = Phase::fetching;
  source_ = choice.best;
  context_.peers().send(source_, Fetch{.where = {.partition = index_, .epoch = entry_.epoch},
                                       .request = replica_.begin_fetch(source_),
                                       .of = choice.position,
                                       .state = replica_.state().abridged(),
                                       .keys = context_.replica_store().size(index_)});
}

member::Continuity Takeover::continuity() const {
  using member::Continuity;
  if (replica_.state().completeness == Completeness::partial) return Continuity::damaged;
  if (may_have_lost_) return Continuity::lossy;
  // A node that has run since the last epoch has a result table.
  const auto has_run = [](const auto& report) { return report.second.has_results(); };
  const bool is_from_files =
      replica_.results().is_lost() && std::ranges::none_of(position_reports_, has_run);
  return is_from_files ? Continuity::restarted : Continuity::intact;
}

void Takeover::on_fetched() {
  if (phase_ == Phase::fetching) phase_ = Phase::complete;
}

void Takeover::on_restart(NodeNumber node) {
  position_reports_.erase(node);
  if (phase_ != Phase::fetching || source_ != node) return;
  QUORIS_REACHED("data: the source of a fetch restarts");
  phase_ = Phase::gathering;
}

// Gives way only to a higher position, or while this replica has none. So the partition can't be
// passed back and forth.
void Takeover::give_way_if_behind() {
  const bool is_resyncing = phase_ == Phase::fetching || replica_.is_installing();
  if (!is_resyncing || has_given_way_ || context_.now_us() < began_us_ + kLongResyncUs) return;
  const ReplicaState& own = replica_.state();
  const bool has_position = own.completeness != Completeness::partial && !replica_.is_installing();
  const auto is_ahead = [&](NodeNumber node) {
    const auto report = position_reports_.find(node);
    return report != position_reports_.end() &&
           report->second.state.completeness != Completeness::partial &&
           (!has_position || report->second.state.position > own.position);
  };
  if (!is_majority(entry_.replicas, is_ahead)) return;
  const NodeNumber best = choose(true, false).best;
  if (!topology::can_be_primary(context_.map(), best)) return;
  if (QUORIS_PLANTED("data: a primary that is far behind keeps its partition")) return;
  QUORIS_REACHED("data: a primary that is far behind gives way");
  has_given_way_ = true;
  replica_.give_way_to(best);
}

void Takeover::tick() {
  give_way_if_behind();
  if (phase_ != Phase::fetching || context_.peers().is_receiving(source_)) return;
  const uint64_t patience_us = member::timing().takeover_fetch_timeout_us
                               << std::min(failed_fetches_, kFetchDoublings);
  if (context_.now_us() <= replica_.heard_us() + patience_us) return;
  QUORIS_REACHED("data: a fetch times out");
  ++failed_fetches_;
  // Discard the silent node's report, so that it is chosen again only if it sends a new one.
  position_reports_.erase(source_);
  phase_ = Phase::gathering;
}

}  // namespace quoris::data
