#include "cluster/data/progress.h"

#include "base/invariant.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

// Every epoch begins with all replicas out of sync. Those with intact data still count for
// min-replicas-to-write for this long, so that a new epoch refuses no writes. A longer time also
// counts a failed replica for longer.
constexpr uint64_t kRejoinUs = 1'000'000;

// A replica that takes longer than this to acknowledge a change is considered stuck, and writes at
// ALL are refused. With a shorter time a slow fsync causes refusals. With a longer one more writes
// end as -UNCERTAIN.
constexpr uint64_t kAcknowledgementMaxUs = 1'000'000;

}  // namespace

void Progress::inherit(const Progress& last) {
  for (const auto& [node, replica_progress] : last.replica_progress_)
    replica_progress_[node].known = replica_progress.known;
}

void Progress::begin() {
  first_ = replica_.state().position.count;
  began_us_ = context_.now_us();
}

void Progress::note_out_of_sync(NodeNumber node, std::optional<uint64_t> count) {
  replica_progress_[node].is_in_sync = false;
  if (count) replica_progress_[node].known = count;
}

void Progress::note_sent(uint64_t count) {
  std::optional<uint64_t> now_us;
  const auto note = [&](NodeNumber node) {
    ReplicaProgress& replica_progress = replica_progress_[node];
    if (replica_progress.acknowledged < count) return;
    if (!now_us) now_us = context_.now_us();
    replica_progress.awaited_since_us = *now_us;
  };
  std::ranges::for_each(entry_.replicas, note);
  std::ranges::for_each(entry_.future, note);
}

void Progress::on_acknowledged(NodeNumber from, uint64_t count) {
  QUORIS_PEER_INVARIANT(count <= replica_.state().position.count);
  ReplicaProgress& replica_progress = replica_progress_[from];
  // Restart the wait if more changes are unacknowledged. Otherwise note_sent() starts it later.
  if (count >= replica_progress.acknowledged && count < replica_.state().position.count) {
    replica_progress.awaited_since_us = context_.now_us();
  }
  replica_progress.acknowledged = std::max(replica_progress.acknowledged, count + 1);
  replica_progress.known = count;
  replica_progress.is_in_sync = true;
  count_quorum();
}

void Progress::count_newcomers() {
  newcomers_count_ = !QUORIS_PLANTED("data: newcomers never count");
  count_quorum();
}

// --- changes ------------------------------------------------------------------------------------

uint64_t Progress::acknowledged_by(NodeNumber node) const {
  const auto found = replica_progress_.find(node);
  return found == replica_progress_.end() ? 0 : found->second.acknowledged;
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
    return node == context_.self() ||
           context_.rounds().has_confirmed(node, round, context_.map().version);
  };
  return is_majority(entry_.replicas, confirms) &&
         (!newcomers_count_ || is_majority(entry_.future, confirms));
}

// --- replicas -----------------------------------------------------------------------------------

std::optional<uint64_t> Progress::lag_of(NodeNumber node) const {
  const auto found = replica_progress_.find(node);
  if (found == replica_progress_.end() || !found->second.is_in_sync) return std::nullopt;
  const uint64_t all = replica_.state().position.count + 1;
  return all - std::min(all, found->second.acknowledged);
}

uint64_t Progress::lacking_at(NodeNumber node) const {
  const auto found = replica_progress_.find(node);
  const uint64_t known =
      found == replica_progress_.end() ? first_ : found->second.known.value_or(first_);
  const uint64_t count = replica_.state().position.count;
  return count - std::min(count, known);
}

bool Progress::are_all_in_sync() const {
  const auto is_in_sync = [this](NodeNumber node) { return has_in_sync(node); };
  return std::ranges::all_of(entry_.replicas, is_in_sync) &&
         std::ranges::all_of(entry_.future, is_in_sync);
}

// Returns true if an in-sync replica has stopped acknowledging, unless its send queue is full.
bool Progress::is_stuck(NodeNumber node) const {
  const ReplicaProgress& replica_progress = replica_progress_.at(node);
  return replica_progress.acknowledged <= replica_.state().position.count &&
         context_.now_us() > replica_progress.awaited_since_us + kAcknowledgementMaxUs &&
         (node == context_.self() || context_.peers().has_room(node));
}

bool Progress::is_available(NodeNumber node) const {
  return has_in_sync(node) && (node == context_.self() || context_.peers().is_linked(node)) &&
         !is_stuck(node);
}

bool Progress::are_available(const std::vector<NodeNumber>& nodes) const {
  return std::ranges::all_of(nodes, [this](NodeNumber node) { return is_available(node); });
}

bool Progress::are_all_replicas_available() const {
  return are_available(entry_.replicas) && are_available(entry_.future);
}

// A move's new replicas are required only once they are part of the quorum, so that writes at ALL
// continue while those replicas resync.
bool Progress::can_write_all() const {
  return are_available(entry_.replicas) && (!newcomers_count_ || are_available(entry_.future));
}

size_t Progress::spare_replicas() const {
  const auto available = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_available(node); }));
  return available - std::min(available, entry_.replicas.size() / 2 + 1);
}

std::vector<NodeNumber> Progress::in_sync_replicas() const {
  std::vector<NodeNumber> nodes;
  for (const auto& [node, replica_progress] : replica_progress_) {
    const bool is_other = node != context_.self();
    if (replica_progress.is_in_sync && is_other && context_.peers().is_linked(node))
      nodes.push_back(node);
  }
  return nodes;
}

size_t Progress::good_replicas(uint64_t lag_max_us,
                               const std::map<NodeNumber, PositionReport>& position_reports) const {
  const auto is_good = [&](NodeNumber node) {
    if (node == context_.self()) return false;
    if (QUORIS_PLANTED("data: a lost replica counts for min-replicas-to-write")) return true;
    if (!context_.peers().is_linked(node)) return false;
    if (const std::optional<uint64_t> lag = lag_of(node)) {
      return *lag == 0 ||
             context_.now_us() <= replica_progress_.at(node).awaited_since_us + lag_max_us;
    }
    const bool has_fallen_out = acknowledged_by(node) > 0;
    if (has_fallen_out || context_.now_us() > began_us_ + kRejoinUs) return false;
    const auto position_report = position_reports.find(node);
    return position_report != position_reports.end()
               ? position_report->second.state.is_complete()
               : topology::can_be_primary(context_.map(), node);
  };
  return static_cast<size_t>(std::ranges::count_if(entry_.replicas, is_good));
}

}  // namespace quoris::data
