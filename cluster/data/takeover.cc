#include "cluster/data/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/topology/departures.h"

namespace quoris::data {

namespace {

// A fetch is given up after this long without progress. The time doubles with each failure, up to
// 8 s, because a large value may be on its way.
constexpr uint64_t kFetchSilenceUs = 250'000;
constexpr unsigned kFetchDoublings = 5;

// The node was given up: a takeover goes on without it, even if that loses writes.
bool is_gone(const topology::ClusterMap& map, NodeNumber node) {
  const topology::Member* member = map.find(node);
  if (member == nullptr || topology::is_given_up(map, *member)) return true;
  return QUORIS_PLANTED("data: a leaving node that is down is given up") && member->departs &&
         member->state == topology::MemberState::down;
}

bool is_above(const Place& one, const Place& other) {
  if (QUORIS_PLANTED("data: the highest count wins a takeover")) return one.count > other.count;
  return one > other;
}

}  // namespace

Takeover::Choice Takeover::choose(bool with_shortened) const {
  std::vector<std::pair<NodeNumber, const Mark*>> marks;
  Choice choice;
  for (const NodeNumber node : entry_.replicas) {
    const auto standing = standings_.find(node);
    if (node == around_.self()) {
      marks.emplace_back(node, &copy_.mark());
    } else if (standing != standings_.end()) {
      marks.emplace_back(node, &standing->second.mark);
    } else if (is_gone(around_.map(), node) &&
               !QUORIS_PLANTED("data: a removed node is waited for")) {
      ++choice.answered;
      ++choice.lacking;
    } else if (topology::is_removed(around_.map(), *around_.map().find(node))) {
      ++choice.removed;
    }
  }
  for (const auto& [node, mark] : marks) {
    if (mark->state == CopyState::partial || (!mark->is_whole() && !with_shortened)) continue;
    // Among equals the primary's own replica wins, because it needs no fetch.
    const bool is_better = is_above(mark->place, choice.place) || node == around_.self();
    if (choice.best != NodeNumber{0} && (is_above(choice.place, mark->place) || !is_better)) {
      continue;
    }
    choice.best = node;
    choice.place = mark->place;
  }
  for (const auto& [node, mark] : marks) {
    ++choice.answered;
    // A damaged replica counts if the best one has all that it may have acknowledged.
    const bool counts = mark->is_whole() ||
                        (choice.best != NodeNumber{0} && mark->claim <= choice.place) ||
                        QUORIS_PLANTED("data: a shortened copy counts in a takeover");
    ++(counts ? choice.counted : choice.lacking);
    const bool is_blank = mark->state == CopyState::partial && mark->claim == Place();
    ++(counts || is_blank ? choice.sure : choice.damaged);
  }
  return choice;
}

void Takeover::decide() {
  if (phase_ != Phase::gathering || copy_.is_installing()) return;
  size_t majority = entry_.replicas.size() / 2 + 1;
  if (QUORIS_PLANTED("data: one copy decides a takeover")) majority = 1;
  const Choice choice = choose(false);
  const size_t needed = QUORIS_PLANTED("data: a majority is enough where none is whole")
                            ? majority
                            : entry_.replicas.size();
  if (choice.best != NodeNumber{0} && choice.counted >= majority) {
    take(choice);
  } else if (choice.answered >= needed || can_skip_removed(choice)) {
    choose_the_rest(choice.lacking);
  }
}

// Only removed nodes have not answered, and every majority includes a replica that vouches for all
// it has acknowledged. With an even number of replicas half of them are enough for that.
bool Takeover::can_skip_removed(const Choice& choice) const {
  const size_t replicas = entry_.replicas.size();
  return choice.answered + choice.removed == replicas && 2 * choice.sure >= replicas;
}

bool Takeover::is_held_by_damage() const {
  return phase_ == Phase::gathering && choose(false).damaged > 0;
}

// Too few replicas are sure to have all acknowledged writes, and no other one will answer.
void Takeover::choose_the_rest(size_t lacking) {
  if (copy_.mark().claim != Place()) QUORIS_REACHED("data: a takeover lacks a complete majority");
  const bool had_data = std::ranges::any_of(
      standings_, [](const auto& standing) { return standing.second.mark.claim != Place(); });
  const Choice choice = choose(true);
  // A majority of removed nodes may have answered writes that no other node has heard of.
  const auto gone = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_gone(around_.map(), node); }));
  const bool is_lost = choice.best != NodeNumber{0} || had_data || copy_.mark().claim != Place() ||
                       gone > entry_.replicas.size() / 2;
  if (is_lost && lacking > entry_.replicas.size() / 2) {
    ++around_.figures().losses;
    around_.log(
        fmt::format("Partition {}: no copy is sure to have all that was answered; the best "
                    "one that is left was taken",
                    raw(index_)));
  }
  if (choice.best != NodeNumber{0}) return take(choice);
  // No replica has ever had data, or all data is gone.
  phase_ = Phase::complete;
}

void Takeover::take(const Choice& choice) {
  // All other replicas will discard what the chosen one lacks.
  const auto loses_nothing = [&](NodeNumber node) {
    const auto standing = standings_.find(node);
    if (node != around_.self() && standing == standings_.end()) return true;
    const Mark& mark = node == around_.self() ? copy_.mark() : standing->second.mark;
    return !mark.is_whole() || mark.place <= choice.place;
  };
  QUORIS_INVARIANT(std::ranges::all_of(entry_.replicas, loses_nothing));
  if (choice.best == around_.self()) {
    phase_ = Phase::complete;
    return;
  }
  QUORIS_REACHED("data: a new primary fetches from a replica");
  phase_ = Phase::fetching;
  source_ = choice.best;
  around_.peers().send(source_, Fetch{.where = {.partition = index_, .epoch = entry_.epoch},
                                      .request = copy_.begin_fetch(),
                                      .of = choice.place,
                                      .mark = copy_.mark(),
                                      .keys = around_.copies().size(index_)});
}

void Takeover::on_fetched() {
  if (phase_ == Phase::fetching) phase_ = Phase::complete;
}

void Takeover::on_restart(NodeNumber node) {
  standings_.erase(node);
  if (phase_ != Phase::fetching || source_ != node) return;
  QUORIS_REACHED("data: the source of a fetch restarts");
  phase_ = Phase::gathering;
}

void Takeover::tick() {
  if (phase_ != Phase::fetching || around_.peers().is_receiving(source_)) return;
  const uint64_t patience_us = kFetchSilenceUs << std::min(failed_fetches_, kFetchDoublings);
  if (around_.now_us() <= copy_.heard_us() + patience_us) return;
  QUORIS_REACHED("data: a fetch times out");
  ++failed_fetches_;
  // The silent node has to report its position again.
  standings_.erase(source_);
  phase_ = Phase::gathering;
}

}  // namespace quoris::data
