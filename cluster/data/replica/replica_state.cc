#include "cluster/data/replica/replica_state.h"

#include <algorithm>

#include "base/assert.h"
#include "base/planted.h"

namespace quoris::data {

bool ReplicaState::passed(const Position& other) const {
  if (QUORIS_PLANTED("data: a place is known by its count")) return other.count <= position.count;
  if (other.synced == position.synced) return other.count <= position.count;
  const auto ended = std::ranges::find(past, other.synced, &PastEpoch::epoch);
  return ended != past.end() && other.count <= ended->end;
}

void ReplicaState::enter(Epoch epoch) {
  if (epoch == position.synced) return;
  if (past.size() == kPastMax) past.erase(past.begin() + kPastMax / 2);
  past.push_back({.epoch = position.synced, .end = position.count});
  position.synced = epoch;
}

void ReplicaState::forget_before(Epoch epoch) {
  if (past.size() <= kRecentEpochs) return;
  const auto is_kept = [epoch](const PastEpoch& one) { return one.epoch >= epoch; };
  past.erase(past.begin(), std::find_if(past.begin(), past.end() - kRecentEpochs, is_kept));
}

ReplicaState ReplicaState::abridged() const {
  ReplicaState copy = *this;
  copy.forget_before(position.synced);
  return copy;
}

void ReplicaState::lose(Completeness to, const Position& claimed) {
  QUORIS_ASSERT(to != Completeness::complete);
  if (completeness == Completeness::complete) claim = claimed;
  completeness = to;
}

void ReplicaState::repair() {
  completeness = Completeness::complete;
  claim = Position();
}

bool is_valid(const ReplicaState& state) {
  return state.completeness >= Completeness::complete &&
         state.completeness <= Completeness::partial && state.past.size() <= ReplicaState::kPastMax;
}

}  // namespace quoris::data
