#include "cluster/data/primary/progress.h"

#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

Progress::Progress(Context& context, const Replica& replica, const topology::Partition& entry)
    : context_(context), replica_(replica), entry_(entry) {
  replicas_.reserve(entry.replicas.size());
  for (const NodeNumber node : entry.replicas) at(node).is_present = true;
  for (const NodeNumber node : entry.future) at(node).is_future = true;
}

Progress::ReplicaProgress& Progress::at(NodeNumber node) {
  for (ReplicaProgress& one : replicas_) {
    if (one.node == node) return one;
  }
  const auto place = std::ranges::lower_bound(replicas_, node, {}, &ReplicaProgress::node);
  return *replicas_.insert(place, {.node = node});
}

const Progress::ReplicaProgress& Progress::of(NodeNumber node) const {
  static constexpr ReplicaProgress kUnknown;
  const auto found = std::ranges::find(replicas_, node, &ReplicaProgress::node);
  return found == replicas_.end() ? kUnknown : *found;
}

void Progress::inherit(const Progress& last) {
  for (const ReplicaProgress& one : last.replicas_) at(one.node).known = one.known;
}

void Progress::begin() {
  first_ = replica_.state().position.count;
  began_us_ = context_.now_us();
}

void Progress::note_out_of_sync(NodeNumber node, std::optional<uint64_t> count) {
  at(node).is_in_sync = false;
  if (count) at(node).known = *count + 1;
}

void Progress::note_sent(uint64_t count) {
  for (ReplicaProgress& one : replicas_) {
    if (one.acknowledged >= count) one.awaited_since_us = kThisTurnUs;
  }
}

void Progress::on_acknowledged(NodeNumber from, uint64_t count) {
  QUORIS_PEER_INVARIANT(count <= replica_.state().position.count);
  ReplicaProgress& progress = at(from);
  if (count >= progress.acknowledged) progress.awaited_since_us = kThisTurnUs;
  progress.acknowledged = std::max(progress.acknowledged, count + 1);
  const bool is_fsynced = from == context_.self()
                              ? context_.parts().journal.is_acknowledged_fsynced()
                              : context_.peers().at(from).heard_fsynced;
  if (is_fsynced || QUORIS_PLANTED("wait: every acknowledgement states an fsync"))
    progress.fsynced = std::max(progress.fsynced, count + 1);
  progress.known = count + 1;
  progress.is_in_sync = true;
  if (progress.acknowledged > on_quorum_) count_quorum();
}

void Progress::count_newcomers() {
  newcomers_count_ = !QUORIS_PLANTED("data: newcomers never count");
  confirmed_round_ = 0;
  count_quorum();
}

void Progress::end_turn(uint64_t now_us) {
  for (ReplicaProgress& one : replicas_) {
    if (one.awaited_since_us == kThisTurnUs) one.awaited_since_us = now_us;
  }
}

// --- changes ------------------------------------------------------------------------------------

template <class Predicate>
bool Progress::is_majority_of(ReplicaSet set, const Predicate& counts) const {
  int lead = 0;
  for (const ReplicaProgress& one : replicas_) {
    if (one.*set) lead += counts(one) ? 1 : -1;
  }
  return lead > 0;
}

uint64_t Progress::held_by_majority(ReplicaSet set) const {
  uint64_t held = 0;
  for (const ReplicaProgress& candidate : replicas_) {
    const auto has_it = [&](const auto& one) { return one.acknowledged >= candidate.acknowledged; };
    if (candidate.acknowledged > held && is_majority_of(set, has_it)) held = candidate.acknowledged;
  }
  return held;
}

void Progress::count_quorum() {
  on_quorum_ = held_by_majority(&ReplicaProgress::is_present);
  if (newcomers_count_) {
    on_quorum_ = std::min(on_quorum_, held_by_majority(&ReplicaProgress::is_future));
  }
}

bool Progress::is_on_all(uint64_t count) const {
  const auto has_it = [&](NodeNumber node) { return has_acknowledged(node, count); };
  return std::ranges::all_of(entry_.replicas, has_it) &&
         (!newcomers_count_ || std::ranges::all_of(entry_.future, has_it));
}

member::HeldAcknowledgements Progress::acknowledgements_of(uint64_t count) const {
  member::HeldAcknowledgements held;
  for (const ReplicaProgress& one : replicas_) {
    if (one.node == context_.self()) {
      held.is_primary_fsynced =
          one.fsynced > count || QUORIS_PLANTED("wait: a quorum stands for the primary's fsync");
    } else if (one.is_present && one.is_in_sync && context_.peers().is_linked(one.node)) {
      held.replicas += one.acknowledged > count ? 1 : 0;
      held.fsynced_replicas += one.fsynced > count ? 1 : 0;
    }
  }
  return held;
}

bool Progress::confirm(uint64_t round) const {
  if (QUORIS_PLANTED("data: a read asks nobody for a newer epoch")) return true;
  const auto confirms = [&](const ReplicaProgress& one) {
    return one.node == context_.self() ||
           context_.rounds().has_confirmed(one.node, round, context_.map().version);
  };
  if (!is_majority_of(&ReplicaProgress::is_present, confirms)) return false;
  if (newcomers_count_ && !is_majority_of(&ReplicaProgress::is_future, confirms)) return false;
  confirmed_round_ = round;
  return true;
}

// --- replicas -----------------------------------------------------------------------------------

std::optional<uint64_t> Progress::lag_of(NodeNumber node) const {
  if (!of(node).is_in_sync) return std::nullopt;
  const uint64_t all = replica_.state().position.count + 1;
  return all - std::min(all, of(node).acknowledged);
}

uint64_t Progress::lacking_at(NodeNumber node) const {
  const uint64_t known = of(node).known == 0 ? first_ : of(node).known - 1;
  const uint64_t count = replica_.state().position.count;
  return count - std::min(count, known);
}

bool Progress::are_all_in_sync() const {
  const auto is_in_sync = [this](NodeNumber node) { return has_in_sync(node); };
  return std::ranges::all_of(entry_.replicas, is_in_sync) &&
         std::ranges::all_of(entry_.future, is_in_sync);
}

bool Progress::has_quorum_in_sync() const {
  return is_majority_of(&ReplicaProgress::is_present, [this](const ReplicaProgress& one) {
    return one.node == context_.self() || (one.is_in_sync && context_.peers().is_linked(one.node));
  });
}

// Returns true if an in-sync replica has stopped acknowledging while its send queue has room.
bool Progress::is_stuck(NodeNumber node) const {
  const ReplicaProgress& replica_progress = of(node);
  return replica_progress.acknowledged <= replica_.state().position.count &&
         context_.now_us() > replica_progress.awaited_since_us +
                                 context_.with_fsyncs(member::timing().ack_timeout_us) &&
         (node == context_.self() || context_.peers().has_room(node)) &&
         !context_.transfers().is_active(node);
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

bool Progress::has_available_majority() const {
  const auto available = std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_available(node); });
  return static_cast<size_t>(available) > entry_.replicas.size() / 2;
}

size_t Progress::spare_replicas() const {
  const auto available = static_cast<size_t>(std::ranges::count_if(
      entry_.replicas, [this](NodeNumber node) { return is_available(node); }));
  return available - std::min(available, entry_.replicas.size() / 2 + 1);
}

std::vector<NodeNumber> Progress::in_sync_replicas() const {
  std::vector<NodeNumber> nodes;
  for (const ReplicaProgress& one : replicas_) {
    const bool is_other = one.node != context_.self();
    if (one.is_in_sync && is_other && context_.peers().is_linked(one.node))
      nodes.push_back(one.node);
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
      return *lag == 0 || context_.now_us() <= of(node).awaited_since_us + lag_max_us;
    }
    const bool has_fallen_out = of(node).acknowledged > 0;
    if (has_fallen_out || context_.now_us() > began_us_ + member::timing().rejoin_grace_us)
      return false;
    const auto position_report = position_reports.find(node);
    return position_report != position_reports.end()
               ? position_report->second.state.is_complete()
               : topology::can_be_primary(context_.map(), node);
  };
  return static_cast<size_t>(std::ranges::count_if(entry_.replicas, is_good));
}

}  // namespace quoris::data
