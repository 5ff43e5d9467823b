// Replica: this node's replica of a partition: its position, and how it gets back in sync.
//
// A replica applies only the changes of its current epoch, in order and without gaps. When it is
// out of sync, it reports its position to the primary. It gets the changes that it missed (the
// tail) if its state is a prefix of the sender's and the backlog still has them. Otherwise a resync
// compares leaves and transfers what differs (resync_sender.h). Unless the replica is partial, that
// data is staged and installed at the end (installation.h), because the old data may hold the last
// copy of an acknowledged write.
//
// Invariants: the persisted state matches the data, also after a crash. The on_* functions validate
// all that a peer sends except the data itself, and ignore messages of other requests.
// docs/protocol.md, "Changes" and "Resync".
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/installation.h"
#include "cluster/data/merkle_tree.h"
#include "cluster/data/resync_sender.h"

namespace quoris::data {

class Replica {
 public:
  Replica(Context& context, PartitionIndex index)
      : context_(context),
        index_(index),
        results_(context.result_bytes()),
        resync_sender_(context, index, state_, results_) {}

  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Restores the state that recovery found. `is_truncated`: the end of the log may be lost.
  void restore(const ReplicaState& state, bool is_truncated);
  // Records that the replica had data, and that nothing is known about it.
  void forget();

  [[nodiscard]] const ReplicaState& state() const { return state_; }

  // The data is between two positions. The replica reports none until it reaches the second.
  [[nodiscard]] bool is_installing() const {
    return installation_ != nullptr && installation_->is_promised();
  }

  // Returns the last epoch in which the replica was in sync, counting a promised installation.
  [[nodiscard]] Epoch synced() const {
    return is_installing() ? installation_->target().position.synced : state_.position.synced;
  }

  // The replica follows the change stream of the current epoch.
  [[nodiscard]] bool is_in_sync() const { return is_in_sync_; }

  // The replica is in sync, and has applied exactly `count` changes.
  [[nodiscard]] bool is_at(uint64_t count) const {
    return is_in_sync_ && deferred_changes_.empty() && count == state_.position.count;
  }

  // The replica is receiving or installing a resync.
  [[nodiscard]] bool is_resyncing() const { return resync_ != nullptr || installation_ != nullptr; }

  // The primary's changes take effect here as they arrive: the replica is in sync, or a resync
  // writes straight into it.
  [[nodiscard]] bool applies_changes() const {
    if (resync_ != nullptr) return resync_->staged == nullptr;
    return is_in_sync_ && installation_ == nullptr && deferred_changes_.empty();
  }

  // --- epochs -----------------------------------------------------------------------------------
  void leave_stream(Epoch epoch);
  void report_position(NodeNumber primary);
  // Repeats the position report if it has had no effect.
  void tick(NodeNumber primary);
  // Drops the data, because a newer map entry no longer lists this node as a replica.
  void drop();
  // Begins the epoch with this replica's data. Only the primary calls it.
  void begin_epoch(Epoch epoch);
  // Prepares a takeover's fetch from a replica with a higher position. Returns the request number.
  uint64_t begin_fetch();

  // Returns the time of the last resync request or message.
  [[nodiscard]] uint64_t heard_us() const {
    return installation_ != nullptr ? context_.now_us() : asked_us_;
  }

  // --- changes ----------------------------------------------------------------------------------
  // Records a change that this node made as the primary. Returns its number.
  uint64_t add_own(Bytes batch);
  void on_change(Change&& change, NodeNumber primary);
  // The primary has dropped changes that were queued for this replica.
  void on_changes_dropped(NodeNumber primary);

  // --- resync ------------------------------------------------------------------------------------
  void on_tail(const TailChange& change);
  void on_leaves(const LeafHashes& leaves, NodeNumber resync_sender, NodeNumber primary);
  void on_descent_start(const DescentStart& start, NodeNumber resync_sender);
  void on_tree_hashes(TreeHashes&& message, NodeNumber primary);
  void on_values(const LeafValues& values, NodeNumber primary);
  void on_tombstones(const ResyncTombstones& message);
  void on_results(ResyncResults&& message);
  // Compares the primary's digest with the local one, and starts a resync if they differ.
  void on_digest(const Digest& message, NodeNumber primary);
  // Compares the primary's value hashes, and sends the local ones back if they differ. If a
  // majority sends the same, the primary hands the partition over. Otherwise the differing leaves
  // are dropped after a grace period and resynced; a resync alone compares only versions.
  void on_contents(const ScrubHashes& message, NodeNumber primary);
  // A majority has other values in these leaves. They are dropped once the replica is in sync.
  void note_mismatch(const ScrubHashes& others);
  // The same for keys in which a read has outvoted this replica.
  void note_damaged(const std::vector<std::string>& keys);
  // Returns true if the resync is complete.
  [[nodiscard]] bool on_in_sync(const InSync& message, NodeNumber primary);

  // --- work in slices ---------------------------------------------------------------------------
  struct Worked {
    size_t lookups = 0;  // as ResyncSender::work() counts
    bool has_become_in_sync = false;
  };

  Worked work(NodeNumber primary);

  // Leaves are due to be dropped, unless a new epoch begins first.
  [[nodiscard]] bool has_scrub_mismatch() const { return mismatch_.has_value(); }

  [[nodiscard]] bool has_work() const {
    return installation_ != nullptr || !deferred_changes_.empty() || resync_sender_.is_sending() ||
           has_descent_work();
  }

  // Returns the bytes that were received and are not applied yet.
  [[nodiscard]] size_t awaiting() const;

  [[nodiscard]] ResultTable& results() { return results_; }

  // --- other replicas ----------------------------------------------------------------------------
  [[nodiscard]] ResyncSender& resync_sender() { return resync_sender_; }

  [[nodiscard]] const ResyncSender& resync_sender() const { return resync_sender_; }

  // --- the log ----------------------------------------------------------------------------------
  void on_logged(uint64_t generation, uint64_t count, bool is_state_record);
  // Returns the count that may be acknowledged in this epoch, if there is one.
  [[nodiscard]] std::optional<uint64_t> acknowledged() const;

 private:
  struct Resync {
    Resync(uint64_t at, unsigned bits) : count(at), covered(bits) {}

    uint64_t count;  // the last change that was applied or skipped
    Covered covered;
    uint32_t compared = 0;                   // all leaves before this one have been compared
    uint32_t until = 0;                      // the end of the last LeafValues
    std::unique_ptr<StagedBatches> staged;   // null: data is applied as it arrives
    std::unique_ptr<MerkleDescent> descent;  // null: the sender lists all leaf hashes
  };

  // How the replica was found to differ. It counts as repaired when it is in sync again.
  enum class Divergence : uint8_t { none, versions, values };

  // Leaves that hold other values than the primary's.
  struct ScrubMismatch {
    unsigned bits = 0;
    std::vector<uint32_t> leaves;
    uint64_t since_us = 0;  // 0: a majority has decided, so there is no grace period
  };

  [[nodiscard]] bool awaits(Epoch epoch, uint64_t request) const;

  [[nodiscard]] bool has_descent_work() const {
    return resync_ != nullptr && resync_->descent != nullptr && resync_->descent->has_work();
  }

  [[nodiscard]] bool is_held_up();

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  [[nodiscard]] bool take(Epoch of, uint64_t count, const std::string& batch);
  void take_next(Change&& change, NodeNumber primary);
  void defer_change(Change&& change);
  // `drops_parts`: the same batch removes the incomplete large values of an aborted resync.
  void persist_state(bool drops_parts = false);
  void begin_resync(uint64_t count, unsigned bits);
  void change_in_resync(const Change& change, NodeNumber primary);

  void resolve_mismatch(NodeNumber primary);
  void drop_leaves(const std::vector<uint32_t>& leaves, unsigned bits);
  [[nodiscard]] bool apply_resync_batch(std::span<const store::Mutation> batch);
  void fail(NodeNumber primary);
  void repair(NodeNumber primary, Divergence divergence);
  void note_repaired();
  void leave_resync();
  void give_up_installation();
  void go_on_installing(bool is_truncated);
  void arrive();
  [[nodiscard]] bool install(const InSync& message);

  Context& context_;
  PartitionIndex index_;
  Divergence divergence_ = Divergence::none;
  bool is_in_sync_ = false;
  bool is_late_ = false;  // the installation belongs to an earlier epoch or process
  bool is_state_durable_ = false;
  unsigned tries_ = 0;
  Epoch epoch_{0};
  ReplicaState state_;
  ResultTable results_;
  ResyncSender resync_sender_;
  uint64_t request_ = 0;  // of the last PositionReport or Fetch
  uint64_t asked_us_ = 0;
  std::unique_ptr<Resync> resync_;
  std::optional<TombstoneSet> tombstones_;      // as the resync sent them
  std::optional<ResultSnapshot> next_results_;  // they replace results_ when the resync ends
  std::optional<ScrubMismatch> mismatch_;
  std::unique_ptr<Installation> installation_;
  // Changes that arrived during the installation, or before those were applied.
  std::deque<Change> deferred_changes_;
  size_t deferred_bytes_ = 0;

  // Counts of different generations are not comparable.
  uint64_t generation_ = 0;
  uint64_t logged_ = 0;
};

}  // namespace quoris::data
