#include "tools/restore/lineage.h"

#include <algorithm>

namespace quoris::tools::restore {

// A state may list only its recent epochs, so older states of surviving epochs extend the list.
Lineage::Lineage(std::span<const Timeline> timelines, size_t partition) {
  std::vector<const data::ReplicaState*> states;
  for (const Timeline& timeline : timelines) {
    replicas_.push_back(&timeline.replicas[partition]);
    for (const auto& [epoch, state] : replicas_.back()->states) states.push_back(&state);
  }
  std::ranges::sort(states, std::ranges::greater(), &data::ReplicaState::position);
  for (const data::ReplicaState* state : states) {
    if (ends_.empty()) ends_[state->position.synced] = state->position.count;
    if (!ends_.contains(state->position.synced)) continue;
    for (const data::PastEpoch& past : state->past) ends_.try_emplace(past.epoch, past.end);
  }
}

bool Lineage::has_discarded(const data::Position& position) const {
  const auto end = ends_.find(position.synced);
  if (end != ends_.end()) return position.count > end->second;
  // The logs may not reach back to the epoch, and a partition that was given up begins anew.
  const auto next = ends_.upper_bound(position.synced);
  return next != ends_.begin() && std::prev(next)->first != Epoch{0};
}

std::optional<data::Position> Lineage::last_shared(const data::ReplicaState& state) const {
  std::vector<data::PastEpoch> epochs = state.past;
  // Every history begins with the empty one, also that of a partition that was given up.
  epochs.insert(epochs.begin(), data::PastEpoch());
  epochs.push_back({.epoch = state.position.synced, .end = state.position.count});
  for (size_t i = epochs.size(); i-- > 0;) {
    const auto end = ends_.find(epochs[i].epoch);
    if (end == ends_.end()) continue;
    return data::Position{.synced = end->first, .count = std::min(end->second, epochs[i].end)};
  }
  return std::nullopt;
}

bool Lineage::is_up_to_date(const data::ReplicaState& state) const {
  const std::optional<data::Position> shared = last_shared(state);
  if (!shared) return false;
  const uint64_t next = shared->count + 1;
  const auto epoch = std::find_if(ends_.find(shared->synced), ends_.end(),
                                  [next](const auto& end) { return end.second >= next; });
  if (epoch == ends_.end()) return true;
  return std::ranges::any_of(replicas_, [&](const Timeline::Replica* replica) {
    const auto run = replica->late_changes.find(epoch->first);
    return run != replica->late_changes.end() && run->second.first <= next &&
           next <= run->second.last;
  });
}

}  // namespace quoris::tools::restore
