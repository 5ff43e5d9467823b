// Replica: this node's replica of a partition: its position, and how it gets back in sync.
//
// A replica applies only the changes of its current epoch, in order and without gaps. When it is
// out of sync, it reports its position to the primary. It gets the changes that it missed (the
// *tail*) if its history is a prefix of the sender's and the backlog still has them. Otherwise a
// resync compares Merkle tree leaves and transfers what differs (resync_sender.h). Unless the
// replica is partial, that data is staged and installed at the end (installation.h), because the
// old data may hold the last copy of an acknowledged write.
//
//   in_sync <--> out_of_sync --> resyncing --> installing --> installing_late
//
// A resync or an installation always ends in `out_of_sync`, from which a successful one goes on to
// `in_sync` at once. A start may also find an installation to finish.
//
// Invariants: the persisted state matches the data, also after a crash. The on_* functions validate
// all that a peer sends except the data itself, and ignore messages of other requests.
// docs/internals/protocol.md, "Changes", and repair.md, "Resync".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/resync/merkle_tree.h"
#include "cluster/data/resync/resync_sender.h"
#include "cluster/data/staging/deferred_changes.h"
#include "cluster/data/staging/installation.h"

namespace quoris::data {

class Replica {
 public:
  enum class Phase : uint8_t {
    out_of_sync,  // reports its position, and may be receiving the tail
    resyncing,    // compares its data with the sender's, and receives what differs
    installing,   // replaces its data with what it has staged; the primary's changes are queued
    // Finishes a committed installation that began in an earlier epoch or before a restart. That
    // won't bring the replica in sync, so the primary's changes are ignored.
    installing_late,
    in_sync,  // follows the primary's changes, perhaps behind some that are still queued
  };

  Replica(Context& context, PartitionIndex index)
      : context_(context),
        index_(index),
        results_(context.result_bytes()),
        resync_sender_(context, index, state_, results_) {}

  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Restores the state that recovery found. `is_truncated` means that the log's end may be lost.
  void restore(const ReplicaState& state, bool is_truncated);
  // Records that the replica's data and position are lost, so it may have acknowledged anything.
  void forget();

  // Records that the log is trusted only as far as the disk has kept its fsyncs.
  void mark_unconfirmed();

  void confirm() { unconfirmed_since_us_.reset(); }

  // Returns true from mark_unconfirmed() until the replica is in sync, and that is in its log.
  [[nodiscard]] bool is_unconfirmed() const { return unconfirmed_since_us_.has_value(); }

  // Returns true while a takeover whose majority needs this replica must wait for all others.
  [[nodiscard]] bool awaits_peers() const;

  // Returns the bits of a PositionReport for the two functions above.
  [[nodiscard]] uint64_t trust_flags() const;

  [[nodiscard]] const ReplicaState& state() const { return state_; }

  // Returns true while the data of a resync is being applied. No position is reported meanwhile.
  [[nodiscard]] bool is_installing() const {
    return installation_ != nullptr && installation_->is_promised();
  }

  // Returns the last epoch in which the replica was in sync, or will be after its installation.
  [[nodiscard]] Epoch synced() const {
    return is_installing() ? installation_->target().position.synced : state_.position.synced;
  }

  // Returns true if the replica follows the primary's change stream in the current epoch.
  [[nodiscard]] bool is_in_sync() const { return phase_ == Phase::in_sync; }

  // Returns true if the replica is in sync and has applied exactly `count` changes.
  [[nodiscard]] bool is_at(uint64_t count) const {
    return is_in_sync() && deferred_changes_ == nullptr && count == state_.position.count;
  }

  // Returns true while the replica is receiving or installing a resync.
  [[nodiscard]] bool is_resyncing() const { return phase_ != Phase::out_of_sync && !is_in_sync(); }

  // Returns the share of the primary's data that is known to be here, from 0 to 1.
  [[nodiscard]] double received_share() const {
    if (resync_ != nullptr) return resync_->covered.share();
    return is_in_sync() || installation_ != nullptr ? 1 : 0;
  }

  // Returns true if the primary's changes are applied as they arrive: the replica is in sync, or a
  // resync writes to it directly instead of staging the data.
  [[nodiscard]] bool applies_changes() const {
    if (resync_ != nullptr) return !resync_->keeps_old_data && resync_->staged->empty();
    return is_in_sync() && deferred_changes_ == nullptr;
  }

  // --- epochs -----------------------------------------------------------------------------------
  void leave_stream(Epoch epoch);
  void report_position(NodeNumber primary);
  // Sends the position to the primary again if the last report has not led to a resync.
  void tick(NodeNumber primary);
  // Drops the data, because a newer map entry no longer lists this node as a replica.
  void drop();
  // Drops the resyncs, the backlog and the results, which all name this partition for every key.
  void end_for_fork();
  // Copies the state of the replica that was divided. The caller logs it.
  void fork_from(const Replica& parent);
  // Begins the epoch with this replica's data. Only the primary calls it.
  void begin_epoch(Epoch epoch);
  // Shortens the history. The primary calls it while all replicas are in sync.
  void forget_old_epochs();
  // Prepares a new primary to copy a more up-to-date replica. Returns the request number.
  uint64_t begin_fetch(NodeNumber source);
  // Proposes another primary in place of this one, whose takeover is unfinished.
  void give_way_to(NodeNumber successor);

  // Returns the time until which that proposal may end the epoch, or 0.
  [[nodiscard]] uint64_t successor_due_us() const { return successor_due_us_; }

  // Returns the time of the last resync request or message.
  [[nodiscard]] uint64_t heard_us() const {
    return installation_ != nullptr ? context_.now_us() : asked_us_;
  }

  // --- changes ----------------------------------------------------------------------------------
  // Records a change that this node made as the primary. Returns its number.
  uint64_t add_own(std::string_view batch);

  // Called before the primary runs a write at `level`. The log records that the epoch has writes at
  // ONE, so that a takeover after a restart keeps them. REQUIRES: no batch is open.
  void before_write(Level level) {
    if (level <= Level::one && state_.claim == Position()) [[unlikely]]
      claim_unreplicated();
  }

  // Called before a large change is received. Returns false if the replica can't use it.
  [[nodiscard]] bool admits_change(NodeNumber sender, Epoch epoch, uint64_t bytes);
  void on_change(Change&& change, NodeNumber primary);
  // Called when the primary has dropped queued changes for this replica, for lack of memory.
  void on_changes_dropped(NodeNumber primary);

  // --- resync ------------------------------------------------------------------------------------
  // Returns true if a message belongs to the resync that this replica has last asked for.
  [[nodiscard]] bool awaits(Epoch epoch, uint64_t request) const;
  void on_tail(const TailChange& change, NodeNumber sender);
  void on_size(const ResyncSize& size, NodeNumber sender);
  void on_leaves(const LeafHashes& leaves, NodeNumber resync_sender, NodeNumber primary);
  void on_descent_start(const DescentStart& start, NodeNumber resync_sender);
  void on_tree_hashes(TreeHashes&& message, NodeNumber primary);
  void on_values(const LeafValues& values, NodeNumber primary);
  void on_tombstones(const ResyncTombstones& message);
  void on_tombstones(NumberedTombstones&& message);
  void on_results(ResyncResults&& message);
  // Compares the primary's digest with the local one, and starts a resync if they differ.
  void on_digest(const Digest& message, NodeNumber primary);
  // Compares the primary's value hashes, and sends the local ones back if they differ.
  void on_contents(const ScrubHashes& message, NodeNumber primary);
  // Records keys whose values a majority has outvoted. They are dropped as soon as the replica is
  // in sync, because a resync alone compares only versions.
  void note_damaged(const std::vector<std::string>& keys);

  // Records whether the resync that is about to end discards committed changes.
  void note_loses_committed(bool loses) { loses_committed_ = loses; }

  // Handles the last message of a resync. Returns true if the resync is now complete.
  [[nodiscard]] bool on_in_sync(const InSync& message, NodeNumber primary);

  // --- copied values (resync/verification.h) ----------------------------------------------------
  // Returns the node from which a resync has copied values that no scrub pass has verified since.
  // Returns node 0 if the values came from several nodes.
  [[nodiscard]] std::optional<NodeNumber> copied_from() const { return copied_from_; }

  // Called at the start.
  void recall_copy();
  void request_verification(NodeNumber primary);
  void on_scrub_pass(const ScrubPass& message, NodeNumber primary);
  void note_verified();

  // --- work in slices ---------------------------------------------------------------------------
  struct Worked {
    size_t lookups = 0;  // the cost of the work, in key lookups
    bool has_become_in_sync = false;
  };

  Worked work(NodeNumber primary);

  // Returns true if leaves with differing values wait to be dropped. A new epoch cancels that.
  [[nodiscard]] bool has_scrub_mismatch() const { return !damaged_leaves_.empty(); }

  [[nodiscard]] bool has_work() const {
    return installation_ != nullptr || deferred_changes_ != nullptr ||
           resync_sender_.is_sending() || has_descent_work() || has_batches_to_apply();
  }

  // Returns true if the replica has old keys that a resync may still remove.
  [[nodiscard]] bool may_shrink() const;

  // Returns the name of the file that is being installed, or an empty string.
  [[nodiscard]] std::string installation_file() const {
    return installation_ != nullptr ? installation_->file() : std::string();
  }

  [[nodiscard]] ResultTable& results() { return results_; }

  [[nodiscard]] const ResultTable& results() const { return results_; }

  // --- other replicas ----------------------------------------------------------------------------
  [[nodiscard]] ResyncSender& resync_sender() { return resync_sender_; }

  [[nodiscard]] const ResyncSender& resync_sender() const { return resync_sender_; }

  [[nodiscard]] const void* end_of_hot_members() const {
    return resync_sender_.end_of_hot_members();
  }

  // --- the log ----------------------------------------------------------------------------------
  void on_logged(uint64_t generation, uint64_t count, bool is_state_record);
  // Returns how many changes are durable and may be acknowledged, or nothing if none may be yet.
  [[nodiscard]] std::optional<uint64_t> acknowledged() const;

 private:
  struct Resync {
    Resync(uint64_t at, unsigned bits) : count(at), covered(bits) {}

    uint64_t count;  // the number of the last change that was applied or skipped
    Covered covered;
    RenamedKeys renamed;    // their values have not arrived
    uint32_t compared = 0;  // all leaves before this one have been compared
    uint32_t until = 0;     // the values of all leaves before this one have arrived
    std::unique_ptr<StagedBatches> staged;
    bool keeps_old_data = false;  // otherwise data is staged only while the log is behind
    store::Version newest_old = store::kNoVersion;  // no old key has a higher version
    std::set<DbIndex> flushed;
    std::unique_ptr<MerkleDescent> descent;  // null if the sender lists all leaf hashes
  };

  // What was found to differ from the primary. The repair is counted once the replica is in sync.
  enum class Divergence : uint8_t { none, versions, values };

  // REQUIRES: the diagram above has this transition, and `resync_` and `installation_` are as the
  // new phase needs them.
  void enter(Phase next);

  [[nodiscard]] bool has_descent_work() const {
    return resync_ != nullptr && resync_->descent != nullptr && resync_->descent->has_work();
  }

  [[nodiscard]] bool has_batches_to_apply() const {
    return resync_ != nullptr && !resync_->keeps_old_data && !resync_->staged->empty();
  }

  [[nodiscard]] bool is_held_up();

  [[nodiscard]] uint64_t memory_flags() const;
  // Leaves the change stream until the data fits. A new primary passes the partition to `sender`.
  void stop_for_memory(NodeNumber sender);
  void end_memory_wait();

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  // `owner` is null, or holds `batch` so that the log can share it.
  [[nodiscard]] bool take(NodeNumber sender, Epoch of, uint64_t count, const std::string& batch,
                          const SharedBytes& owner = nullptr);
  void take_next(Change&& change, NodeNumber primary);
  [[nodiscard]] DeferredChanges& deferred_changes();
  void defer_change(Change&& change, NodeNumber primary);
  size_t take_deferred(NodeNumber primary);
  // Logs the replica state. With `drops_parts`, also deletes values that a resync left half sent.
  void persist_state(bool drops_parts = false);
  // Logs a change of the state for which no acknowledgement has to wait.
  void log_state();
  void claim_unreplicated();
  void begin_resync(uint64_t count, unsigned bits);
  void change_in_resync(const Change& change, NodeNumber primary);

  void drop_damaged(NodeNumber primary);
  void note_copy(NodeNumber sender);
  // REQUIRES: a batch is open.
  void keep_copy_source(std::optional<NodeNumber> source);
  [[nodiscard]] bool survives_flushes(std::span<const store::Mutation> batch);
  bool receive_batch(StagedKind kind, std::span<const store::Mutation> batch, NodeNumber primary);
  bool apply_resync_batch(std::span<const store::Mutation> batch, NodeNumber primary);
  void apply_staged_batch(NodeNumber primary);
  void retry_later();
  void on_disk_error(const Error& error);
  [[nodiscard]] Worked continue_installation(NodeNumber primary);
  [[nodiscard]] Result<std::vector<std::string>> first_staged_batches(const InSync& message);
  void fail(NodeNumber primary);
  void repair(NodeNumber primary, Divergence divergence);
  void note_repaired();
  void leave_resync();
  void leave_sync();
  void enter_sync_if_current();
  void give_up_installation();
  void go_on_installing();
  void resume_installation(const ReplicaState& target);
  void arrive();
  [[nodiscard]] bool is_outvoted_by(const ReplicaState& source) const;
  [[nodiscard]] bool saves_discarded(const InSync& message) const;
  [[nodiscard]] bool install(const InSync& message, const std::vector<std::string>& first_batches);

  Context& context_;
  PartitionIndex index_;
  Divergence divergence_ = Divergence::none;
  Phase phase_ = Phase::out_of_sync;
  bool is_state_durable_ = false;
  unsigned tries_ = 0;
  Epoch epoch_{0};
  // Incremented when the change count is reset, so that on_logged() ignores earlier writes.
  uint64_t generation_ = 0;
  uint64_t logged_ = 0;
  ReplicaState state_;
  ResultTable results_;
  std::unique_ptr<Resync> resync_;              // set in the phase `resyncing`
  std::unique_ptr<Installation> installation_;  // set in both phases of installing
  // Changes that wait until a resync is installed, and later changes queued behind them.
  std::unique_ptr<DeferredChanges> deferred_changes_;  // null if there are none
  ResyncSender resync_sender_;

  // The members above are used by every change. The following ones are not prefetched.
  std::set<uint32_t> damaged_leaves_;  // out of 2^kLeafBitsMax
  std::optional<NodeNumber> copied_from_;
  bool has_agreed_ = false;              // with all hashes of the scrub's latest pass so far
  std::optional<uint64_t> agreed_pass_;  // the last whole pass, unless a resync has followed
  uint64_t request_verification_us_ = 0;
  uint64_t request_ = 0;  // the number of the latest PositionReport or Fetch
  uint64_t asked_us_ = 0;
  std::optional<NodeNumber> fetch_source_;  // of this epoch's latest fetch
  uint64_t successor_due_us_ = 0;
  std::optional<uint64_t> unconfirmed_since_us_;
  bool loses_committed_ = false;
  bool awaits_room_ = false;  // position reports ask only for the size of the primary's replica
  std::optional<TombstoneSet> tombstones_;      // the tombstones received with the resync
  std::optional<ResultSnapshot> next_results_;  // replaces results_ when the resync ends
};

}  // namespace quoris::data
