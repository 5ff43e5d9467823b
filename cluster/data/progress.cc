#include "cluster/data/progress.h"

#include "base/invariant.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// Every epoch begins with all replicas out of sync. Those with intact data count for this long, so
// that a change of epoch refuses no writes. Longer: one that does not return counts for longer.
constexpr uint64_t kRejoinUs = 1'000'000;

// A replica whose acknowledgement is outstanding for this long is stuck: its disk fails or stalls.
// Shorter: a slow fsync refuses writes at ALL. Longer: more of them end as uncertain.
constexpr uint64_t kAcknowledgementMaxUs = 1'000'000;

}  // namespace

void Progress::inherit(const Progress& last) {
  for (const auto& [node, follower] : last.followers_) followers_[node].known = follower.known;
}

void Progress::begin() {
  first_ = copy_.mark().place.count;
  began_us_ = around_.now_us();
}

void Progress::note_out_of_sync(NodeNumber node, std::optional<uint64_t> count) {
  followers_[node].is_in_line = false;
  if (count) followers_[node].known = count;
}

void Progress::note_sent(uint64_t count) {
  std::optional<uint64_t> now_us;
  const auto note = [&](NodeNumber node) {
    Follower& follower = followers_[node];
    if (follower.acknowledged < count) return;
    if (!now_us) now_us = around_.now_us();
    follower.awaited_since_us = *now_us;
  };
  std::ranges::for_each(entry_.replicas, note);
  std::ranges::for_each(entry_.future, note);
}

void Progress::on_acknowledged(NodeNumber from, uint64_t count) {
  QUORIS_PEER_INVARIANT(count <= copy_.mark().place.count);
  Follower& follower = followers_[from];
  // The time matters only while more is outstanding; note_sent() sets it otherwise.
  if (count >= follower.acknowledged && count < copy_.mark().place.count) {
    follower.awaited_since_us = around_.now_us();
  }
  follower.acknowledged = std::max(follower.acknowledged, count + 1);
  follower.known = count;
  follower.is_in_line = true;
  count_quorum();
}

void Progress::count_newcomers() {
  newcomers_count_ = !QUORIS_PLANTED("data: newcomers never count");
  count_quorum();
}

// --- changes ------------------------------------------------------------------------------------

uint64_t Progress::acknowledged_by(NodeNumber node) const {
  const auto found = followers_.find(node);
  return found == followers_.end() ? 0 : found->second.acknowledged;
}

uint64_t Progress::held_by_majority(const std::vector<NodeNumber>& nodes) const {
  uint64_t held = 0;
  for (const NodeNumber node : nodes) {
    const uint64_t candidate = acknowledged_by(node);
    const auto has_it = [&](NodeNumber other) { return acknowledged_by(other) >= candidate; };
    if (candidate > held && is_majority(nodes, has_it)) held = candidate;
  }
  return held;
}

void Progress::count_quorum() {
  on_quorum_ = held_by_majority(entry_.replicas);
  if (newcomers_count_) on_quorum_ = std::min(on_quorum_, held_by_majority(entry_.future));
}

bool Progress::is_on_quorum(uint64_t count) const {
  return on_quorum_ > count || QUORIS_PLANTED("data: a reply does not wait for a quorum");
}

bool Progress::is_on_all(uint64_t count) const {
  const auto has_it = [&](NodeNumber node) { return has_acknowledged(node, count); };
  return std::ranges::all_of(entry_.replicas, has_it) &&
         (!newcomers_count_ || std::ranges::all_of(entry_.future, has_it));
}

bool Progress::is_confirmed(uint64_t round) const {
  if (QUORIS_PLANTED("data: a read asks nobody for a newer epoch")) return true;
  const auto confirms = [&](NodeNumber node) {
    return node == around_.self() ||
           around_.rounds().has_confirmed(node, round, around_.map().version);
  };
  return is_majority(entry_.replicas, confirms) &&
         (!newcomers_count_ || is_majority(entry_.future, confirms));
}

// --- replicas -----------------------------------------------------------------------------------

std::optional<uint64_t> Progress::lag_of(NodeNumber node) const {
  const auto found = followers_.find(node);
  if (found == followers_.end() || !found->second.is_in_line) return std::nullopt;
  const uint64_t all = copy_.mark().place.count + 1;
  return all - std::min(all, found->second.acknowledged);
}

uint64_t Progress::lacking_at(NodeNumber node) const {
  const auto found = followers_.find(node);
  const uint64_t known = found == followers_.end() ? first_ : found->second.known.value_or(first_);
  const uint64_t count = copy_.mark().place.count;
  return count - std::min(count, known);
}

bool Progress::are_all_in_sync() const {
  const auto is_in_sync = [this](NodeNumber node) { return has_in_line(node); };
  return std::ranges::all_of(entry_.replicas, is_in_sync) &&
         std::ranges::all_of(entry_.future, is_in_sync);
}

// Whether an in-sync replica has stopped acknowledging. A full send queue explains the delay.
bool Progress::is_stuck(NodeNumber node) const {
  const Follower& follower = followers_.at(node);
  return follower.acknowledged <= copy_.mark().place.count &&
         around_.now_us() > follower.awaited_since_us + kAcknowledgementMaxUs &&
         (node == around_.self() || around_.peers().has_room(node));
}

bool Progress::is_available(NodeNumber node) const {
  return has_in_line(node) && (node == around_.self() || around_.peers().is_linked(node)) &&
         !is_stuck(node);
}

bool Progress::are_available(const std::vector<NodeNumber>& nodes) const {
  return std::ranges::all_of(nodes, [this](NodeNumber node) { return is_available(node); });
}

bool Progress::has_all_copies() const {
  return are_available(entry_.replicas) && are_available(entry_.future);
}

// The new replicas of a move are needed only once they count, so a move stops no writes.
bool Progress::can_write_all() const {
  return are_available(entry_.replicas) && (!newcomers_count_ || are_available(entry_.future));
}

size_t Progress::spare_replicas() const {
  const auto available = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_available(node); }));
  return available - std::min(available, entry_.replicas.size() / 2 + 1);
}

std::vector<NodeNumber> Progress::followed_by() const {
  std::vector<NodeNumber> nodes;
  for (const auto& [node, follower] : followers_) {
    const bool is_other = node != around_.self();
    if (follower.is_in_line && is_other && around_.peers().is_linked(node)) nodes.push_back(node);
  }
  return nodes;
}

size_t Progress::good_replicas(uint64_t lag_max_us,
                               const std::map<NodeNumber, Standing>& standings) const {
  const auto is_good = [&](NodeNumber node) {
    if (node == around_.self()) return false;
    if (QUORIS_PLANTED("data: a lost replica counts for min-replicas-to-write")) return true;
    if (!around_.peers().is_linked(node)) return false;
    if (const std::optional<uint64_t> lag = lag_of(node)) {
      return *lag == 0 || around_.now_us() <= followers_.at(node).awaited_since_us + lag_max_us;
    }
    const bool has_fallen_out = acknowledged_by(node) > 0;
    if (has_fallen_out || around_.now_us() > began_us_ + kRejoinUs) return false;
    const auto standing = standings.find(node);
    return standing != standings.end() ? standing->second.mark.is_whole()
                                       : topology::can_be_primary(around_.map(), node);
  };
  return static_cast<size_t>(std::ranges::count_if(entry_.replicas, is_good));
}

}  // namespace quoris::data
