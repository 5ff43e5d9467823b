// Replica: this node's copy of a partition: where it stands, and how it comes into line.
//
// A copy takes changes only in the stream of its epoch, number n+1 behind n. One that is not in
// line tells the primary where it stands and gets the changes that it missed (the tail), if its
// state is one that the giver has passed and the changes are in memory; else a walk, which compares
// leaves and brings what differs (resync_sender.h). What a walk brings to a copy that has a place
// is kept beside it and takes its place at the end (installation.h): until then the old copy may be
// the last one that holds what was answered.
//
// Invariants: the kept mark and the data are of one moment, also after a crash. on_* functions
// trust nothing that a peer says but its word on data, and pass over what belongs to another
// request. docs/protocol.md, "Changes" and "Into line".
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/installation.h"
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

  // What the start found. `is_truncated`: the log's end may be lost.
  void restore(const ReplicaState& state, bool is_truncated);
  // There was data, and nothing is known of it.
  void forget();

  [[nodiscard]] const ReplicaState& state() const { return state_; }

  // What it has lies between two places. It says nothing of itself until it is at the second.
  [[nodiscard]] bool is_installing() const {
    return installation_ != nullptr && installation_->is_promised();
  }

  // The epoch in whose stream it last stood, or will have when all that is promised is in it.
  [[nodiscard]] Epoch synced() const {
    return is_installing() ? installation_->target().position.synced : state_.position.synced;
  }

  // It stands in the stream of the epoch that the map names.
  [[nodiscard]] bool is_in_sync() const { return is_in_sync_; }

  // A walk with another copy is under way, to bring this one into line.
  [[nodiscard]] bool is_resyncing() const { return resync_ != nullptr || installation_ != nullptr; }

  // The primary's changes take effect here as they arrive: the replica is in sync, or a resync
  // writes straight into it.
  [[nodiscard]] bool applies_changes() const {
    if (resync_ != nullptr) return resync_->staged == nullptr;
    return is_in_sync_ && installation_ == nullptr && deferred_changes_.empty();
  }

  // --- epochs -----------------------------------------------------------------------------------
  void leave_stream(Epoch epoch);
  // Tells `primary` where the copy stands.
  void report_position(NodeNumber primary);
  // Tells it again if nothing has come of it.
  void tick(NodeNumber primary);
  // This node is no replica any more, says an entry of the map that is newer than the copy.
  void drop();
  // The primary's own: the epoch begins with this copy.
  void begin_epoch(Epoch epoch);
  // A request of the primary to the holder of a higher place. Returns its number.
  uint64_t begin_fetch();

  // When something came that brings it into line, or was asked for.
  [[nodiscard]] uint64_t heard_us() const {
    return installation_ != nullptr ? context_.now_us() : asked_us_;
  }

  // --- changes ----------------------------------------------------------------------------------
  // Made here, by a command. Returns its number.
  uint64_t add_own(Bytes batch);
  void on_change(Change&& change, NodeNumber primary);
  // Changes that the primary had for it were dropped.
  void on_changes_dropped(NodeNumber primary);

  // --- into line --------------------------------------------------------------------------------
  void on_tail(const TailChange& change);
  void on_leaves(const LeafHashes& leaves, NodeNumber resync_sender, NodeNumber primary);
  void on_values(const LeafValues& values, NodeNumber primary);
  void on_tombstones(const ResyncTombstones& message);
  void on_results(ResyncResults&& message);
  // The primary's, to be compared. A copy that differs comes into line by a walk.
  void on_digest(const Digest& message, NodeNumber primary);
  // The same value by value. The primary is told what is here instead: if most copies have the
  // same, it gives the partition away. Else what differs is dropped a while later, and comes from
  // the primary: a walk looks at versions alone.
  void on_contents(const ScrubHashes& message, NodeNumber primary);
  // Most copies hold something else there: what is here is dropped as soon as it is in line.
  void note_mismatch(const ScrubHashes& others);
  // True: it has come into line.
  [[nodiscard]] bool on_in_sync(const InSync& message, NodeNumber primary);

  // --- work in slices ---------------------------------------------------------------------------
  struct Worked {
    size_t lookups = 0;  // as ResyncSender::work() counts
    bool has_become_in_sync = false;
  };

  Worked work(NodeNumber primary);

  // It is to drop something, unless a new epoch begins before.
  [[nodiscard]] bool has_scrub_mismatch() const { return mismatch_.has_value(); }

  [[nodiscard]] bool has_work() const {
    return installation_ != nullptr || !deferred_changes_.empty() || resync_sender_.is_sending();
  }

  // What has come for it and is not in it yet, in bytes.
  [[nodiscard]] size_t awaiting() const;

  [[nodiscard]] ResultTable& results() { return results_; }

  // --- other copies -----------------------------------------------------------------------------
  [[nodiscard]] ResyncSender& resync_sender() { return resync_sender_; }

  [[nodiscard]] const ResyncSender& resync_sender() const { return resync_sender_; }

  // --- the log ----------------------------------------------------------------------------------
  void on_logged(uint64_t generation, uint64_t count, bool is_state_record);
  // The count that may be acknowledged in this epoch. Nothing: none.
  [[nodiscard]] std::optional<uint64_t> acknowledged() const;

 private:
  struct Resync {
    Resync(uint64_t at, unsigned bits) : count(at), covered(bits) {}

    uint64_t count;  // of the last change that was taken or passed over
    Covered covered;
    uint32_t compared = 0;                  // the leaves before it were
    uint32_t until = 0;                     // the last values' end
    std::unique_ptr<StagedBatches> staged;  // null: what comes is put in at once
  };

  // By what the copy was found to differ. It is mended when it is in line again.
  enum class Divergence : uint8_t { none, versions, values };

  // Leaves that hold other values than the primary's.
  struct ScrubMismatch {
    unsigned bits = 0;
    std::vector<uint32_t> leaves;
    uint64_t since_us = 0;
  };

  [[nodiscard]] bool awaits(Epoch epoch, uint64_t request) const;
  [[nodiscard]] bool is_held_up();

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  [[nodiscard]] bool take(Epoch of, uint64_t count, const std::string& batch);
  void take_next(Change&& change, NodeNumber primary);
  void defer_change(Change&& change);
  // `drops_parts`: in the same batch, what a walk that came to no end has left of large values.
  void persist_state(bool drops_parts = false);
  void begin_resync(const LeafHashes& leaves);
  void change_in_resync(const Change& change, NodeNumber primary);

  // It stands there, and all that it was told of is in it.
  [[nodiscard]] bool is_at(uint64_t count) const {
    return is_in_sync_ && deferred_changes_.empty() && count == state_.position.count;
  }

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
  bool is_late_ = false;  // the epoch, or the life, that the installation was for is over
  bool is_state_durable_ = false;
  unsigned tries_ = 0;
  Epoch epoch_{0};
  ReplicaState state_;
  ResultTable results_;
  ResyncSender resync_sender_;
  uint64_t request_ = 0;  // of the last PositionReport or Fetch
  uint64_t asked_us_ = 0;
  std::unique_ptr<Resync> resync_;
  std::optional<TombstoneSet> tombstones_;      // as they came with it
  std::optional<ResultSnapshot> next_results_;  // they replace results_ when the resync ends
  std::optional<ScrubMismatch> mismatch_;
  std::unique_ptr<Installation> installation_;
  // Changes that came during the installation, and behind those.
  std::deque<Change> deferred_changes_;
  size_t deferred_bytes_ = 0;

  // Counts of different generations are not of one row.
  uint64_t generation_ = 0;
  uint64_t logged_ = 0;
};

}  // namespace quoris::data
