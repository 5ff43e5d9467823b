#include "cluster/data/coordinator/local_reads.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/fault_point.h"
#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/data/hints/hint_delivery.h"
#include "cluster/data/partition.h"
#include "cluster/data/watcher.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

// The spared peers are asked after twice the usual round trip, but no sooner than this. With a
// shorter time, the scheduler's delays would cause needless checks. A longer one delays the reads
// that meet a stalled replica.
constexpr uint64_t kSparedMinUs = 1'000;
constexpr uint64_t kRoundTripsAveraged = 4;

}  // namespace

// --- reads --------------------------------------------------------------------------------------

ReadBarrier LocalReads::open_barrier() {
  Watcher* const watcher = Watcher::installed;
  return {.round = context_.rounds().join(),
          .mark = context_.recent_changes().mark(),
          .watched = watcher == nullptr ? 0 : watcher->on_read(context_.self())};
}

ReadDecision LocalReads::check(const LocalRead& read, const ReadBarrier* barrier) {
  const Partition& partition = *partitions_[raw(read.partition)];
  const bool is_stable = is_readable(read.partition);
  if ((!is_stable && !may_become_readable(read.partition)) || !is_possible(read)) {
    return ReadDecision::declined;
  }
  if (read.is_split) context_.recent_changes().watch();
  if (barrier == nullptr) return barrier_state(read.partition, kNextRound);
  const ReadDecision state = barrier_state(read.partition, barrier->round);
  if (state == ReadDecision::declined) QUORIS_REACHED("data: a read gives up its barrier");
  if (state != ReadDecision::ready) return state;
  const bool is_final = is_stable || are_keys_committed(read);
  if (!is_final && !read.may_hold) {
    QUORIS_REACHED("data: a replica is not stable after a barrier");
    return ReadDecision::declined;
  }
  // Each replica lags by its own amount. Only the state at the barrier's opening is known in all.
  if (read.is_split && context_.recent_changes().has_changed(read.keys, barrier->mark) &&
      !QUORIS_PLANTED("reads: a split read ignores changes that are newer than its barrier")) {
    QUORIS_REACHED("data: a local split read meets a newer change");
    return ReadDecision::declined;
  }
  if (role(read.partition) == ReadRole::primary) access_sync_.note_used(read.partition);
  context_.scheduler().note_command();
  if (Watcher::installed != nullptr) [[unlikely]] {
    Watcher::installed->on_local_read(coordinator_, context_.self(), read.partition,
                                      partition.entry(), partition.replica().state().position,
                                      barrier->watched);
    if (is_final) {
      report_reply(read.partition, is_stable ? partition.replica().state().position.count
                                             : commits_[raw(read.partition)].committed.count);
    }
  }
  if (is_final) return ReadDecision::ready;
  ++events_;
  return ReadDecision::held;
}

void LocalReads::report_reply(PartitionIndex index, uint64_t count) const {
  const Partition& partition = *partitions_[raw(index)];
  Watcher::installed->on_local_reply(
      context_.self(), index, partition.entry(),
      {.synced = partition.replica().state().position.synced, .count = count});
}

bool LocalReads::are_keys_committed(const LocalRead& read) {
  if (read.keys.empty() && !QUORIS_PLANTED("search: a read without keys counts as committed")) {
    return false;
  }
  RecentChanges& changes = context_.recent_changes();
  changes.watch();
  advance_commits(read.partition);
  if (changes.has_changed(read.keys, commits_[raw(read.partition)].committed.mark)) {
    return QUORIS_PLANTED("reads: all keys of an unstable replica count as committed");
  }
  QUORIS_REACHED("data: an unstable replica reads committed keys");
  return true;
}

// Under steady writes the newest change is never committed, so one older checkpoint is awaited.
void LocalReads::advance_commits(PartitionIndex index) {
  const Partition& partition = *partitions_[raw(index)];
  const RecentChanges& changes = context_.recent_changes();
  const Checkpoint now{.count = partition.replica().state().position.count, .mark = changes.mark()};
  Commits& commits = commits_[raw(index)];
  const auto is_committed = [&partition](uint64_t count) {
    return partition.is_led_here() ? partition.leadership().progress().is_on_quorum(count)
                                   : partition.is_on_both_logs(count);
  };
  if (changes.is_outdated(commits.next.mark) || is_committed(now.count)) commits.next = now;
  if (is_committed(commits.next.count)) commits.committed = std::exchange(commits.next, now);
}

uint64_t LocalReads::awaited_by(PartitionIndex index, std::span<const std::string_view> keys) {
  RecentChanges& changes = context_.recent_changes();
  changes.watch();
  Commits& commits = commits_[raw(index)];
  // A read after -UNCERTAIN settles that write, whichever keys it had. So older checkpoints go.
  const uint64_t uncertain_writes = coordinator_.uncertain_writes(index);
  if (uncertain_writes != commits.uncertain_writes &&
      !QUORIS_PLANTED("reads: a primary's read passes an uncertain write")) {
    commits = {.committed = {}, .next = {}, .uncertain_writes = uncertain_writes};
  }
  advance_commits(index);
  if (changes.has_changed(keys, commits.committed.mark) &&
      !QUORIS_PLANTED("reads: a primary's read passes an open change of its key")) {
    return partitions_[raw(index)]->replica().state().position.count;
  }
  QUORIS_REACHED("data: a primary's read passes open changes of other keys");
  return commits.committed.count;
}

member::HeldRead LocalReads::hold(PartitionIndex index) const {
  const Partition& partition = *partitions_[raw(index)];
  return {.partition = index,
          .epoch = partition.entry().epoch,
          .count = partition.replica().state().position.count,
          .ran_us = context_.now_us()};
}

ReadDecision LocalReads::check(const member::HeldRead& read) {
  const Partition& partition = *partitions_[raw(read.partition)];
  // The next primary may give the same numbers to other changes.
  if (partition.entry().epoch != read.epoch) return ReadDecision::declined;
  if (partition.is_on_both_logs(read.count) ||
      QUORIS_PLANTED("reads: a held reply leaves before the commit")) {
    QUORIS_REACHED("data: a held read is answered");
    if (Watcher::installed != nullptr) report_reply(read.partition, read.count);
    return ReadDecision::ready;
  }
  if (context_.now_us() - read.ran_us > wait_limit_us_) return ReadDecision::declined;
  has_held_reads_ = true;
  return ReadDecision::waits;
}

bool LocalReads::is_readable(PartitionIndex index) {
  Summary& summary = summaries_[raw(index)];
  const auto look = [&] {
    return may_become_readable(index) &&
           (summary.role == ReadRole::primary || partitions_[raw(index)]->is_on_both_logs());
  };
  if (context_.touched().contains(index)) return look();
  // The notice of dropped changes comes later than the gap, which touches no partition.
  const bool has_gap = summary.is_readable && summary.role == ReadRole::replica &&
                       context_.peers().at(summary.confirmers[0]).pipe.has_gap();
  if (!summary.is_readable || has_gap) summary.is_readable = look();
  if (FaultPoints::installed != nullptr) QUORIS_INVARIANT(summary.is_readable == look());
  return summary.is_readable;
}

bool LocalReads::may_become_readable(PartitionIndex index) const {
  const Partition& partition = *partitions_[raw(index)];
  if (role(index) == ReadRole::primary) {
    // The reply of a request waits for the same round, and for the open writes meanwhile.
    if (!partition.is_stable() || !partition.leadership().is_serving()) return false;
  } else if (role(index) == ReadRole::none || !partition.follows_primary() ||
             partition.replica().has_scrub_mismatch()) {
    return false;
  }
  // A prepared batch may have been answered already, and the replica lacks its writes.
  if (context_.records().summary(index).is_prepared &&
      !QUORIS_PLANTED("reads: a replica with a prepare record is read")) {
    QUORIS_REACHED("data: a local read meets a prepare record");
    return false;
  }
  return true;
}

bool LocalReads::is_possible(const LocalRead& read) {
  if (context_.busy().is_any_busy() && context_.is_blocked(read.partition, Level::quorum)) {
    return false;
  }
  return !may_miss_own_write(read) && !QUORIS_FAULT_POINT("data: a read skips its local replica");
}

bool LocalReads::may_miss_own_write(const LocalRead& read) {
  if (context_.hint_delivery().hints().size() > 0 &&
      !QUORIS_PLANTED("reads: a local read overtakes a hint")) {
    return true;
  }
  if (coordinator_.is_unsettled(read.partition) &&
      !QUORIS_PLANTED("reads: a local read follows an uncertain write")) {
    return true;
  }
  if (coordinator_.open() > 0 &&
      coordinator_.has_open_command(read.partition, read.connection, false) &&
      !QUORIS_PLANTED("reads: a local read overtakes its lane")) {
    QUORIS_REACHED("data: a read follows its lane to the primary");
    return true;
  }
  return !order_.may_start(read.connection, {.kind = Work::local_read,
                                             .partition = read.partition,
                                             .order = {.is_strict = read.is_strict}});
}

// --- barriers -----------------------------------------------------------------------------------

bool LocalReads::is_pending(PartitionIndex index, uint64_t round) const {
  return role(index) != ReadRole::none && barrier_state(index, round) == ReadDecision::waits;
}

ReadDecision LocalReads::barrier_state(PartitionIndex index, uint64_t round) const {
  if (round <= confirmed_by_all_) return ReadDecision::ready;
  const Summary& summary = summaries_[raw(index)];
  const auto has_answered = [&](NodeNumber node) { return has_confirmed(node, round); };
  if (summary.is_readable && std::ranges::any_of(summary.confirmers, has_answered)) {
    return ReadDecision::ready;
  }
  const Partition& partition = *partitions_[raw(index)];
  const topology::Partition& entry = partition.entry();
  const NodeNumber self = context_.self();
  const auto confirms = [&](NodeNumber node) { return node == self || has_confirmed(node, round); };
  if (entry.primary.node != self) {
    // The primary and this node are a majority, because a stable replica is one of at most three.
    if (has_confirmed(entry.primary.node, round)) return ReadDecision::ready;
    if (QUORIS_PLANTED("reads: any majority confirms a barrier") &&
        is_majority(entry.replicas, confirms)) {
      return ReadDecision::ready;
    }
    return will_confirm(entry.primary.node, round) ? ReadDecision::waits : ReadDecision::declined;
  }
  if (!partition.is_led_here()) return ReadDecision::declined;
  if (round != kNextRound && (partition.leadership().progress().is_confirmed(round) ||
                              QUORIS_PLANTED("reads: a primary confirms its own barrier"))) {
    return ReadDecision::ready;
  }
  const auto may_confirm = [&](NodeNumber node) {
    return confirms(node) || will_confirm(node, round);
  };
  return is_majority(entry.replicas, may_confirm) ? ReadDecision::waits : ReadDecision::declined;
}

bool LocalReads::has_confirmed(NodeNumber node, uint64_t round) const {
  return context_.rounds().has_confirmed(node, round, context_.map().version);
}

bool LocalReads::will_confirm(NodeNumber node, uint64_t round) const {
  if (!context_.peers().is_linked(node)) return false;
  const auto found = checks_.find(node);
  const Checks checks = found == checks_.end() ? Checks() : found->second;
  return !checks.is_late &&
         (round > last_sent_round_ || checks.asked >= round || spared_until_us_ != 0);
}

// --- map checks ---------------------------------------------------------------------------------

void LocalReads::send_map_check(uint64_t now_us) {
  if (spared_until_us_ != 0 && now_us >= spared_until_us_) {
    QUORIS_REACHED("data: a late map check goes to the spared peers");
    ask_spared_peers();
  }
  const std::optional<MapCheckRequest> check = context_.rounds().close();
  if (!check) return;
  last_sent_round_ = check->round;
  asked_ = replica_peers_;
  std::erase_if(asked_, [this](NodeNumber peer) { return !context_.peers().is_linked(peer); });
  const size_t linked = asked_.size();
  if (!std::exchange(asks_all_next_, false) && context_.partitions() == 1) spare_peers(now_us);
  has_spared_ = asked_.size() < linked;
  for (const NodeNumber peer : asked_) {
    context_.peers().send(peer, *check);
    Checks& checks = checks_[peer];
    checks.asked = last_sent_round_;
    if (checks.timed != 0) continue;
    checks.timed = last_sent_round_;
    checks.timed_since_us = now_us;
  }
  time_spared_peers();
}

void LocalReads::spare_peers(uint64_t now_us) {
  const topology::Partition& entry = partitions_.front()->entry();
  if (summaries_.front().role == ReadRole::replica) {
    std::erase_if(asked_, [&entry](NodeNumber peer) { return peer != entry.primary.node; });
  } else if (summaries_.front().role == ReadRole::primary) {
    const size_t needed =
        entry.replicas.size() / 2 + (topology::contains(entry.replicas, context_.self()) ? 0 : 1);
    std::ranges::sort(asked_, {}, [&](NodeNumber peer) {
      const Checks& checks = checks_[peer];
      const uint64_t silent_us = checks.timed == 0 ? 0 : now_us - checks.timed_since_us;
      return std::pair(std::max(checks.usual_us, silent_us), peer);
    });
    asked_.resize(std::min(asked_.size(), needed));
  }
}

// The answer to a new round confirms the earlier rounds too.
void LocalReads::ask_spared_peers() {
  asks_all_next_ = true;
  if (has_spared_) static_cast<void>(context_.rounds().join());
}

// A replica needs its primary's answer, so it gains nothing from other peers.
void LocalReads::time_spared_peers() {
  spared_until_us_ = 0;
  if (!has_spared_ || summaries_.front().role != ReadRole::primary) return;
  for (const NodeNumber peer : asked_) {
    const auto found = checks_.find(peer);
    if (found == checks_.end() || found->second.timed == 0) continue;
    const Checks& checks = found->second;
    const uint64_t due_us = checks.timed_since_us + std::max(2 * checks.usual_us, kSparedMinUs);
    if (spared_until_us_ == 0 || due_us < spared_until_us_) spared_until_us_ = due_us;
  }
}

void LocalReads::on_confirmation(NodeNumber node, uint64_t round) {
  ++events_;
  const auto confirms = [&](NodeNumber peer) { return has_confirmed(peer, round); };
  if (round > confirmed_by_all_ && std::ranges::all_of(replica_peers_, confirms)) {
    confirmed_by_all_ = round;
  }
  Checks& checks = checks_[node];
  if (checks.timed == 0 || round < checks.timed) return;
  const uint64_t now_us = context_.now_us();
  checks.round_trip_us = now_us - checks.timed_since_us;
  checks.timed = checks.asked > round ? checks.asked : 0;
  checks.timed_since_us = now_us;
  checks.is_late = checks.round_trip_us > wait_limit_us_;
  // A single stall must not make a near peer look slower than a distant one.
  const uint64_t sample_us = std::min(checks.round_trip_us, 2 * checks.usual_us + kSparedMinUs);
  checks.usual_us =
      checks.usual_us == 0
          ? checks.round_trip_us
          : (checks.usual_us * (kRoundTripsAveraged - 1) + sample_us) / kRoundTripsAveraged;
  time_spared_peers();
}

// --- events -------------------------------------------------------------------------------------

void LocalReads::note_changed(PartitionIndex index) {
  if (std::exchange(has_held_reads_, false)) ++events_;
  if (context_.recent_changes().is_watching() &&
      (role(index) == ReadRole::replica || partitions_[raw(index)]->is_led_here())) {
    advance_commits(index);
  }
  if (QUORIS_PLANTED("reads: a replica stays readable after a change")) return;
  summaries_[raw(index)].is_readable = false;
}

void LocalReads::note_all_changed() {
  for (Summary& summary : summaries_) summary.is_readable = false;
}

void LocalReads::find_replica_peers() {
  const NodeNumber self = context_.self();
  std::set<NodeNumber> peers;
  for (const auto& partition : partitions_) {
    const topology::Partition& entry = partition->entry();
    if (entry.primary.node != self && !topology::contains(entry.replicas, self) &&
        !topology::contains(entry.future, self)) {
      continue;
    }
    peers.insert(entry.replicas.begin(), entry.replicas.end());
    peers.insert(entry.future.begin(), entry.future.end());
    if (entry.primary.node != NodeNumber{0}) peers.insert(entry.primary.node);
  }
  peers.erase(self);
  // A waiting read may now need the answer of a node that was not asked.
  if (last_sent_round_ != 0 && !std::ranges::includes(replica_peers_, peers)) {
    static_cast<void>(context_.rounds().join());
  }
  replica_peers_.assign(peers.begin(), peers.end());
}

void LocalReads::on_map() {
  find_replica_peers();
  ask_spared_peers();
  summaries_.resize(partitions_.size());
  commits_.resize(partitions_.size());
  for (size_t i = 0; i < summaries_.size(); ++i) {
    const Partition& partition = *partitions_[i];
    const topology::Partition& entry = partition.entry();
    Summary& summary = summaries_[i] = {};
    // The only replica of a partition answers a request at once.
    if (entry.replicas.size() < 2) continue;
    if (entry.primary.node == context_.self()) {
      if (entry.is_moving()) continue;
      summary.role = ReadRole::primary;
      // With up to three replicas, this node and any other are a majority.
      if (entry.replicas.size() <= 3 && topology::contains(entry.replicas, context_.self())) {
        std::ranges::remove_copy(entry.replicas, summary.confirmers.begin(), context_.self());
      }
    } else if (partition.can_be_stable()) {
      summary = {.role = ReadRole::replica, .confirmers = {entry.primary.node}};
    }
  }
  confirmed_by_all_ = 0;
  ++events_;
}

// A node that has not read lately gets no acknowledgements, so that writes alone don't pay for
// them.
void LocalReads::on_map_check(NodeNumber node) {
  if (topology::contains(recent_readers_, node) || context_.map().find(node) == nullptr) return;
  recent_readers_.insert(std::ranges::lower_bound(recent_readers_, node), node);
  std::vector<NodeNumber>& readers = context_.readers();
  if (topology::contains(readers, node)) return;
  readers.insert(std::ranges::lower_bound(readers, node), node);
  for (const auto& partition : partitions_) partition->repeat_acknowledgement(node);
  context_.peers().send_acknowledgements();
}

void LocalReads::on_restart(NodeNumber node) {
  checks_.erase(node);
  ask_spared_peers();
  note_all_changed();
  confirmed_by_all_ = 0;
  std::erase(recent_readers_, node);
  std::erase(context_.readers(), node);
  ++events_;
}

void LocalReads::tick() {
  const member::Timing& timing = member::timing();
  const uint64_t now_us = context_.now_us();
  ask_all_next();  // so that the round trips of spared peers stay known
  // The limit grows with the round trip of the fastest peer. Otherwise overload or long links would
  // send all reads to their primaries, which is slower still.
  uint64_t fastest_us = 0;
  for (const auto& [node, checks] : checks_) {
    if (checks.round_trip_us == 0) continue;
    if (fastest_us == 0 || checks.round_trip_us < fastest_us) fastest_us = checks.round_trip_us;
  }
  wait_limit_us_ =
      timing.read_silence_us + 2 * std::min(fastest_us, timing.barrier_round_trip_max_us);
  for (auto& [node, checks] : checks_) {
    const uint64_t waited_us = now_us - checks.timed_since_us;
    // A peer that has answered late gets another chance, even if no other read has asked it since.
    if (checks.timed == 0 && waited_us > timing.reader_period_us) checks.is_late = false;
    if (checks.timed != 0 && waited_us > wait_limit_us_) checks.is_late = true;
  }
  ++events_;
  if (now_us < period_began_us_ + timing.reader_period_us) return;
  period_began_us_ = now_us;
  context_.readers() = std::exchange(recent_readers_, {});
}

}  // namespace quoris::data
