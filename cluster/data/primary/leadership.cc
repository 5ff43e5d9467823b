#include "cluster/data/primary/leadership.h"

#include <utility>

#include "base/invariant.h"
#include "base/planted.h"
#include "cluster/topology/split.h"

namespace quoris::data {

Leadership::Leadership(Context& context, PartitionIndex index, Replica& replica,
                       topology::Partition entry, uint64_t wait_until_us)
    : context_(context),
      index_(index),
      replica_(replica),
      entry_(std::move(entry)),
      wait_until_us_(wait_until_us),
      is_sealed_(context.partitions() == 1 && topology::is_sealed(context.map())) {}

// --- phases -------------------------------------------------------------------------------------

void Leadership::inherit(Leadership& last) {
  if (QUORIS_PLANTED("data: what waits goes on in the next epoch")) queue_.inherit(last.queue_);
  participant_.inherit(last.participant_);
  if (!last.is_active()) return;
  QUORIS_INVARIANT(raw(last.entry_.epoch) + 1 == raw(entry_.epoch));
  gate_.inherit(last.gate_);
  progress_.inherit(last.progress_);
}

void Leadership::start() {
  QUORIS_INVARIANT(entry_.primary.node == context_.self());
  QUORIS_INVARIANT(!replica_.is_in_sync());
  advance();
}

void Leadership::end() {
  read_repair_.end();
  gate_.give_up_all();
  queue_.refuse_all();
}

void Leadership::advance() {
  if (is_active_) return;
  takeover_.decide();
  // Fail the replies inherited from the last epoch: the fetched data may lack their writes.
  if (takeover_.phase() == Takeover::Phase::fetching) {
    gate_.give_up_all();
    participant_.on_fetching();
  }
  if (takeover_.phase() != Takeover::Phase::complete) return;
  if (!std::exchange(has_begun_, true)) {
    const member::Continuity continuity = takeover_.continuity();
    replica_.begin_epoch(entry_.epoch);
    context_.executor().on_takeover(index_, continuity);
    progress_.begin();
    for (const auto& [node, position_report] : takeover_.position_reports())
      resync(node, position_report);
  }
  if (context_.now_us() < wait_until_us_) return;
  // As in a handover, requests pause: the successor might not get a write at ONE.
  if (context_.now_us() < replica_.successor_due_us() &&
      !QUORIS_PLANTED("data: a primary that has given way serves requests")) {
    return;
  }
  if (is_sealed_ && !QUORIS_PLANTED("split: a sealed primary serves requests")) return;
  is_active_ = true;
  participant_.start();
  queue_.set_open(true);
  participant_.serve_waiting();
}

bool Leadership::is_seal_durable() const {
  // A replica that misses the seal's last changes needs a Merkle resync of every new partition.
  constexpr uint64_t kLastReplicaWaitUs = 100'000;
  const uint64_t now_us = context_.now_us();
  if (!is_sealed_ || !has_begun_ || now_us < wait_until_us_) return false;
  if (QUORIS_PLANTED("split: a seal needs no majority")) return true;
  const uint64_t count = progress_.first();
  return progress_.is_on_quorum(count) &&
         (progress_.is_on_all(count) || now_us > progress_.began_us() + kLastReplicaWaitUs);
}

void Leadership::resync(NodeNumber node, const PositionReport& position_report) {
  if (topology::contains(entry_.replicas, node) || topology::contains(entry_.future, node)) {
    replica_.resync_sender().bring_in_sync(node, position_report.request, position_report.state,
                                           position_report.keys);
  }
}

// --- events -------------------------------------------------------------------------------------

void Leadership::on_position_report(NodeNumber from, const PositionReport& message) {
  takeover_.on_position_report(from, message);
  progress_.note_out_of_sync(from, message.state.position.count);
  if (has_begun_) return resync(from, message);
  advance();
}

void Leadership::on_acknowledged(NodeNumber from, uint64_t count) {
  QUORIS_PEER_INVARIANT(has_begun_);
  progress_.on_acknowledged(from, count);
  // Start no requests on this node's own acknowledgement: it comes when the turn is already ending.
  if (from == context_.self()) return;
  context_.debug_log(LogTopic::replication,
                     "partition {}: the replica on node {} acknowledged offset {}", raw(index_),
                     raw(from), count);
  queue_.serve_held_up();
}

void Leadership::on_fetched() {
  takeover_.on_fetched();
  advance();
}

void Leadership::shorten_wait(uint64_t until_us) {
  if (until_us >= wait_until_us_) return;
  wait_until_us_ = until_us;
  if (has_begun_) advance();
}

void Leadership::on_restart(NodeNumber node) {
  gate_.drop_replies_to(node);
  queue_.drop_requests_of(node);
  runner_.on_restart(node);
  progress_.note_out_of_sync(node, std::nullopt);
  const Takeover::Phase before = takeover_.phase();
  takeover_.on_restart(node);
  if (takeover_.phase() != before) advance();
}

void Leadership::hand_over(NodeNumber to) {
  if (!is_active_) return;
  transfer_.hand_over(to);
  if (transfer_.pauses_requests()) queue_.set_open(false);
}

void Leadership::tick() {
  takeover_.tick();
  advance();
  if (transfer_.end_expired_pause()) queue_.set_open(true);
  queue_.tick();
  participant_.tick();
  read_repair_.tick();
  gate_.tick();
  release(context_.now_us());
}

void Leadership::release(uint64_t now_us) {
  progress_.end_turn(now_us);
  if (!is_active_) return;
  gate_.release(now_us);
  transfer_.advance();
  if (transfer_.pauses_requests()) queue_.set_open(false);
}

// --- anti-entropy -------------------------------------------------------------------------------

namespace {

// Returns true if the store may differ from the replicas' positions: a script has written, or the
// sequencer has moved keys into its workspace. A script can call REPAIR NOW at such a moment.
bool is_store_in_flux(Context& context) {
  if (!context.parts().outbox.open_batch().empty()) return true;
  const store::PartitionLayout& layout = context.replica_store().layout();
  for (uint16_t i = 0; i < layout.databases(); ++i) {
    const store::Keyspace* const moved = context.parts().store.find(layout.workspace(DbIndex{i}));
    if (moved != nullptr && moved->size() > 0) return true;
  }
  return false;
}

}  // namespace

size_t Leadership::start_anti_entropy() {
  if (!is_active_ || is_store_in_flux(context_)) return 0;
  const Digest digest{.where = {.partition = index_, .epoch = entry_.epoch},
                      .count = replica_.state().position.count,
                      .digest = context_.replica_store().digest(index_)};
  const std::vector<NodeNumber> nodes = progress_.in_sync_replicas();
  for (const NodeNumber node : nodes) context_.peers().send(node, digest);
  return nodes.size();
}

void Leadership::on_vote(NodeNumber from, ReadVote&& vote, std::optional<NodeNumber> source) {
  const bool was_outvoted = outvoted_by().has_value();
  read_repair_.on_vote(from, std::move(vote), source);
  // Pause requests before the read is answered: a write would replicate the damaged value.
  const std::optional<NodeNumber> successor = outvoted_by();
  if (successor && !was_outvoted) hand_over(*successor);
}

}  // namespace quoris::data
