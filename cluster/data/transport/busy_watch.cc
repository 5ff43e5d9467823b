#include "cluster/data/transport/busy_watch.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace quoris::data {

using member::Activity;

bool BusyWatch::is_any_busy() const {
  return parts_.busy != nullptr && parts_.busy->is_any_busy() &&
         !QUORIS_PLANTED("data: a busy primary is taken for lost");
}

bool BusyWatch::is_busy(NodeNumber node) const {
  return is_any_busy() && parts_.busy->activity_of(node) != Activity::normal && !has_failed(node);
}

bool BusyWatch::has_failed(NodeNumber node) const {
  const topology::Member* member = map_.find(node);
  return member == nullptr || member->state == topology::MemberState::down ||
         member->state == topology::MemberState::stale;
}

bool BusyWatch::runs_script(NodeNumber node) const {
  return is_any_busy() && parts_.busy->runs_script(node);
}

uint64_t BusyWatch::paused_us(const topology::Partition& entry, bool is_reachable) const {
  if (is_busy(entry.primary.node)) return tick_us_;
  const auto is_awaited = [this](NodeNumber node) { return is_busy(node); };
  const bool awaits_replica = std::ranges::any_of(entry.replicas, is_awaited) ||
                              std::ranges::any_of(entry.future, is_awaited);
  return awaits_replica && is_reachable ? tick_us_ : 0;
}

bool BusyWatch::is_blocked(const topology::Partition& entry, Level level) const {
  if (!is_any_busy()) return false;
  const auto is_held = [this](NodeNumber node) {
    return parts_.busy->activity_of(node) == Activity::blocked;
  };
  if (is_held(entry.primary.node)) return true;
  if (level < Level::quorum || std::ranges::none_of(entry.replicas, is_held)) return false;
  const auto able = std::ranges::count_if(entry.replicas, [&](NodeNumber node) {
    return !is_held(node) && (node == parts_.self || peers_.is_linked(node));
  });
  return level == Level::all || static_cast<size_t>(able) <= entry.replicas.size() / 2;
}

void BusyWatch::tick() {
  const uint64_t now_us = working_us();
  tick_us_ = now_us - std::exchange(ticked_us_, now_us);
  if (!is_any_busy()) return;
  for (const auto& [node, peer] : peers_.all()) {
    if (parts_.busy->activity_of(node) != Activity::blocked) continue;
    parts_.busy->withdraw(
        node, {.coordinator = parts_.boot, .primary = peer.boot, .last = peer.pipe.last_added()});
  }
}

std::optional<Withdrawal> BusyWatch::grant(NodeNumber from, Withdrawal withdrawal) {
  const Peers::Peer* peer = peers_.find(from);
  if (peer == nullptr || peer->boot != withdrawal.coordinator) return std::nullopt;
  if (withdrawal.primary != parts_.boot) return std::nullopt;
  withdrawal.after = peers_.at(from).pipe.refuse_until(withdrawal.last);
  return withdrawal;
}

}  // namespace quoris::data
