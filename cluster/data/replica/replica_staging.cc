// Replica: how the data of a resync is staged and installed.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/hints/hint_delivery.h"
#include "cluster/data/replica/replica.h"

namespace quoris::data {

namespace {

// How many bytes of a resync are searched for discarded writes to put in the conflict log. A larger
// limit reports more of them, but blocks the event loop for longer.
constexpr size_t kSearchedBytesMax = size_t{1} << 20;

// The pause before a resync is repeated that the disk has failed.
constexpr uint64_t kStagingRetryUs = 2'000'000;

// The number of queued changes that one call of work() applies.
constexpr size_t kChangesAtOnce = 1'000;

// The cost of installing a full batch, in key lookups, and of the bytes of a smaller one.
constexpr size_t kLookupsPerBatch = 8'000;
constexpr size_t kAppliedBytesPerLookup = 4;

// The cost of writing or skipping a batch in the installation file.
constexpr size_t kLookupsPerFileAccess = 16;
constexpr size_t kFileBytesPerLookup = 32;

}  // namespace

// Stages or applies mutations of the resync. Returns false if that has ended the resync.
bool Replica::receive_batch(StagedKind kind, std::span<const store::Mutation> batch,
                            NodeNumber primary) {
  if (batch.empty()) return true;
  // Later leaves may remove keys. An installation can apply those removals first.
  if (!resync_->keeps_old_data && !context_.incoming_memory().take_for_batch(primary, batch))
    resync_->keeps_old_data = true;
  if (applies_changes() && context_.staging().has_log_room())
    return apply_resync_batch(batch, primary);
  if (const Status staged = resync_->staged->add(kind, batch); !staged) {
    on_disk_error(staged.error());
    return false;
  }
  if (has_batches_to_apply()) context_.scheduler().note_work(index_);
  return true;
}

bool Replica::apply_resync_batch(std::span<const store::Mutation> batch, NodeNumber primary) {
  ReplicaStore& replica_store = context_.replica_store();
  replica_store.begin();
  const bool is_good = replica_store.apply_borrowed(batch);
  replica_store.keep(index_, state_, context_.now_ms());
  replica_store.end();
  context_.staging().note_logged(persistence::MutationEncoder::size_max(batch));
  if (!is_good) fail(primary);
  return is_good;
}

void Replica::apply_staged_batch(NodeNumber primary) {
  QUORIS_REACHED("data: a resync of a partial replica waits for the log");
  const Result<StagedBatch> batch = resync_->staged->pop();
  if (!batch) return on_disk_error(batch.error());
  const auto mutations = context_.replica_store().read(index_, batch->bytes);
  if (!mutations) return fail(primary);
  apply_resync_batch(*mutations, primary);
}

// Abandons the resync. After a pause, tick() or the takeover requests another one.
void Replica::retry_later() {
  leave_resync();
  ++request_;
  asked_us_ = context_.now_us() + kStagingRetryUs;
  // The source of a fetch has the data already, so its takeover needs no disk space.
  if (const auto source = std::exchange(fetch_source_, std::nullopt);
      source && !QUORIS_PLANTED("data: a primary that can't stage a fetch keeps its partition")) {
    give_way_to(*source);
  }
}

void Replica::on_disk_error(const Error& error) {
  context_.staging().note_failure(index_, error);
  retry_later();
}

// A replica has diverged if it kept writing as the primary after it had been replaced.
bool Replica::is_outvoted_by(const ReplicaState& source) const {
  return state_.completeness != Completeness::partial && !source.passed(state_.position);
}

bool Replica::saves_discarded(const InSync& message) const {
  return is_outvoted_by(message.state) && context_.discarded_writes().is_enabled();
}

// Returns all batches of a small resync, and the first ones of a large resync.
Result<std::vector<std::string>> Replica::first_staged_batches(const InSync& message) {
  const bool saves = saves_discarded(message);
  if (message.is_empty && saves) {
    begin_resync(message.state.position.count, 0);
    const Status added =
        resync_->staged->add(StagedKind::removals, context_.replica_store().flushes_of(index_));
    if (!added) return added.error();
  } else if (resync_ == nullptr || message.is_empty) {
    return std::vector<std::string>();
  }
  StagedBatches& staged = *resync_->staged;
  // Even a small resync needs an Installation if it has to wait for memory or for the saving.
  if (!staged.is_small() || context_.staging().awaits_memory() || saves) {
    if (const Status closed = staged.close(); !closed) return closed.error();
  }
  return staged.peek(kSearchedBytesMax);
}

// Returns true if the resync's data was applied now, and false if that failed or continues later.
bool Replica::install(const InSync& message, const std::vector<std::string>& first_batches) {
  ReplicaStore& replica_store = context_.replica_store();
  if (!QUORIS_PLANTED("data: a resync keeps the old result table")) results_.lose();
  ReplicaState target = message.state;
  target.repair();
  // Only a primary learns that old epochs are no longer needed. It must not get them back.
  if (!state_.past.empty()) target.forget_before(state_.past.front().epoch);
  // Data fetched in a takeover may lack writes that this node has acknowledged, and the takeover
  // may never finish. So the replica stays marked as truncated until begin_epoch().
  const bool is_fetched = target.position.synced != epoch_;
  const Position claim = state_.is_complete() ? state_.position : state_.claim;
  if (is_fetched && claim > target.position) target.lose(Completeness::truncated, claim);
  const bool ran_alone = is_outvoted_by(message.state);
  const bool saves = saves_discarded(message);
  std::unique_ptr<StagedBatches> staged;
  if (resync_ != nullptr && (!message.is_empty || saves)) staged = std::move(resync_->staged);
  if (resync_ != nullptr || message.is_empty) resync_sender_.forget_changes();
  resync_.reset();
  const bool is_large = staged != nullptr && !staged->is_small();
  if (phase_ == Phase::resyncing && !is_large) enter(Phase::out_of_sync);
  const std::optional<TombstoneSet> tombstones = std::exchange(tombstones_, std::nullopt);
  if (ran_alone) {
    QUORIS_REACHED("data: a replica discards changes that no quorum had");
    context_.hint_delivery().note_given_up(index_, message.is_empty ? nullptr : &first_batches,
                                           tombstones.value_or(TombstoneSet()));
  }
  if (is_large) {
    // Keep the old tombstones too, because the old data stays valid until the installation commits.
    replica_store.begin();
    if (tombstones) context_.hint_delivery().add_tombstones(index_, *tombstones);
    replica_store.end();
    if (ran_alone || state_.completeness == Completeness::partial) tombstones_ = tombstones;
    auto saver = saves ? std::make_unique<DiscardSaver>(context_.discarded_writes(), replica_store,
                                                        context_.parts(), index_, loses_committed_)
                       : nullptr;
    installation_ = std::make_unique<Installation>(replica_store, context_.staging(), index_,
                                                   target, std::move(staged), std::move(saver));
    enter(Phase::installing);
    context_.scheduler().note_work(index_);
    return false;
  }
  replica_store.begin();
  if (message.is_empty) replica_store.clear(index_);
  const bool is_good = std::ranges::all_of(first_batches, [&](const std::string& batch) {
    context_.staging().note_logged(batch.size());
    return replica_store.apply(index_, batch);
  });
  if (is_good) {
    state_ = target;
  } else {
    state_.lose(Completeness::partial, state_.position);
  }
  replica_store.keep(index_, state_, context_.now_ms());
  if (tombstones) context_.hint_delivery().replace_tombstones(index_, *tombstones);
  replica_store.end();
  return is_good;
}

// Finishes a resync: loads the sender's result table and starts counting from the new position.
void Replica::arrive() {
  end_memory_wait();
  std::optional<ResultSnapshot> results = std::exchange(next_results_, std::nullopt);
  if (QUORIS_PLANTED("data: a resync keeps the old result table") && results_.snapshot()) {
    results.reset();
  }
  if (results) results_.load(std::move(*results));
  ++generation_;
  logged_ = 0;
  is_state_durable_ = false;
  context_.log_progress().note_written(index_, generation_, state_.position.count, true);
  tries_ = 0;
}

bool Replica::may_shrink() const {
  if (installation_ != nullptr) return installation_->has_removals();
  const bool is_new = state_.position == Position();
  return !is_in_sync() && !is_new && !context_.replica_store().is_empty(index_);
}

Replica::Worked Replica::continue_installation(NodeNumber primary) {
  if (installation_->is_queued()) return {};
  const Installation::State progress = installation_->step(state_, context_.now_ms());
  if (progress == Installation::State::waiting) return {};
  // The resync's size was checked, but clients may have taken the memory since.
  static_cast<void>(context_.incoming_memory().take(
      {.sender = primary, .bytes = context_.resync_sizes().bytes_at_once}));
  if (tombstones_ && installation_->is_promised()) {
    // Drop the old data's tombstones. One from an unreplicated delete could reject a hint.
    context_.replica_store().begin();
    context_.hint_delivery().replace_tombstones(index_, *tombstones_);
    context_.replica_store().end();
    tombstones_.reset();
  }
  if (progress == Installation::State::going_on) {
    const std::optional<size_t> bytes = installation_->file_only_bytes();
    if (bytes && !QUORIS_PLANTED("data: each access to an installation file takes a turn"))
      return {.lookups = kLookupsPerFileAccess + *bytes / kFileBytesPerLookup};
    // Small batches share a turn. Otherwise a small limit would mean a turn for each key.
    const size_t applied = installation_->applied_bytes();
    const size_t lookups =
        applied > 0 ? applied / kAppliedBytesPerLookup : context_.staging().limit();
    return {.lookups = std::clamp<size_t>(lookups, 1, kLookupsPerBatch)};
  }
  const bool was_committed = std::exchange(installation_, nullptr)->is_promised();
  const bool was_late = phase_ == Phase::installing_late;
  enter(Phase::out_of_sync);
  if (!was_committed) {
    retry_later();
    return {.lookups = kLookupsPerBatch};
  }
  if (progress == Installation::State::through) arrive();
  // Old data doesn't bring the replica in sync; tick() or the takeover continues from here.
  if (was_late) return {.lookups = kLookupsPerBatch};
  if (progress == Installation::State::failed) {
    report_position(primary);
    return {.lookups = kLookupsPerBatch};
  }
  enter_sync_if_current();
  return {.lookups = kLookupsPerBatch, .has_become_in_sync = true};
}

Replica::Worked Replica::work(NodeNumber primary) {
  if (installation_ != nullptr) return continue_installation(primary);
  if (has_descent_work()) {
    const size_t lookups = resync_->descent->work();
    resync_->compared = resync_->descent->compared();
    asked_us_ = context_.now_us();
    return {.lookups = lookups};
  }
  if (has_batches_to_apply() && context_.staging().has_log_room()) {
    apply_staged_batch(primary);
    return {.lookups = kLookupsPerBatch};
  }
  if (deferred_changes_ == nullptr) return {.lookups = resync_sender_.work()};
  if (is_held_up() || !context_.staging().has_log_room()) return {};
  const size_t bytes_max = context_.resync_sizes().bytes_at_once;
  size_t taken = 0;
  size_t bytes = 0;
  for (; taken < kChangesAtOnce && bytes < bytes_max && deferred_changes_ != nullptr; ++taken) {
    bytes += take_deferred(primary);
  }
  context_.staging().note_logged(bytes);
  return {.lookups = deferred_changes_ == nullptr ? taken : kLookupsPerBatch};
}

}  // namespace quoris::data
