// ResyncSender: brings other nodes' replicas of a partition in sync with the local one.
//
// A replica whose state is a prefix of the local one gets the changes that it missed (the tail), if
// the backlog has them. Otherwise a resync compares leaves and sends what differs. Both run in
// slices while commands go on. New changes follow in the stream, and the receiver applies them to a
// leaf once that leaf was found equal or its values have arrived.
//
// A resync handles one range of leaves after another, with several ranges in flight:
//   LeafHashes ------>                   the hashes at one position
//              <------ DifferingLeaves   the leaves that differ, with the receiver's keys
//   LeafValues ------>                   what the receiver lacks, at a later position
// InSync ends it. A large value takes several messages (leaf_in_parts.h).
//
// A Merkle descent (merkle_tree.h) replaces the LeafHashes, unless most leaves must differ anyway.
//
// docs/internals/repair.md, "Resync".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/resync/leaf_in_parts.h"
#include "cluster/data/resync/merkle_tree.h"
#include "cluster/data/resync/renamed_keys.h"
#include "cluster/data/resync/renamed_value.h"
#include "cluster/data/staging/deferred_changes.h"

namespace quoris::data {

class ResyncSender {
 public:
  // `state` and `results` belong to the local replica, and must outlive this object.
  ResyncSender(Context& context, PartitionIndex index, const ReplicaState& state,
               const ResultTable& results)
      : context_(context), index_(index), state_(state), results_(results) {}

  // Drops all resyncs. The replicas request them again in the new epoch.
  void begin_epoch(Epoch epoch);

  // --- the backlog -------------------------------------------------------------------------------
  // Adds the newest change to the backlog.
  void remember(Epoch epoch, std::string_view batch);

  // Returns the end of the members that remember() uses, for prefetching.
  [[nodiscard]] const void* end_of_hot_members() const { return &tails_; }

  [[nodiscard]] Backlog::Offset newest_change() const { return newest_; }

  // Clears the backlog. Used when a resync has replaced the local replica's history.
  void forget_changes();

  // --- other replicas ----------------------------------------------------------------------------
  // Starts to bring the replica on `to` in sync. `state` and `keys` are what it has reported.
  void bring_in_sync(NodeNumber to, uint64_t request, const ReplicaState& state, uint64_t keys);
  void on_differing(NodeNumber from, const DifferingLeaves& message);
  void on_tree_query(NodeNumber from, const TreeQuery& query);
  // Starts a resync that ResyncScheduler had queued behind other resyncs.
  void begin_requested_resync(NodeNumber to);

  void forget(NodeNumber to) {
    tails_.erase(to);
    resyncs_.erase(to);
    asked_.erase(to);
    installing_.erase(to);
  }

  void note_in_sync(NodeNumber node) {
    if (!installing_.empty()) installing_.erase(node);
  }

  // Abandons resyncs whose receiver is silent.
  void tick();

  // Returns true if a resync to the node is running, or the node is still installing one.
  [[nodiscard]] bool resyncs_with(NodeNumber node) const;

  // Returns true while new changes for the node are queued here, so that the caller must not send
  // them. They would overflow the send queue, which would restart the resync.
  [[nodiscard]] bool holds_changes_for(NodeNumber node) const {
    if (resyncs_.empty()) [[likely]]
      return false;
    const auto resync = resyncs_.find(node);
    return resync != resyncs_.end() && resync->second.held != nullptr;
  }

  // Urgent resyncs are not throttled, because clients are waiting for them.
  void set_urgent(bool is_urgent) { is_urgent_ = is_urgent; }

  [[nodiscard]] size_t resync_count() const { return resyncs_.size(); }

  // Returns true if a resync has so many renamed values to send at its end that a further rename
  // must be replicated as its value.
  [[nodiscard]] bool has_many_renamed() const;

  [[nodiscard]] bool is_sending() const { return !tails_.empty() || !resyncs_.empty(); }

  // Does a bounded amount of work. Returns its cost in key lookups, or 0 if there is no work.
  size_t work();

 private:
  struct Checkpoint {
    uint64_t count = 0;
    Backlog::Offset offset{0};
  };

  struct Tail {
    uint64_t request = 0;
    uint64_t count = 0;  // the number of the last change that was sent
    uint64_t keys = 0;
    std::vector<Backlog::Offset> next = {};  // the next changes to send, the newest first
    std::vector<Checkpoint> later = {};      // the ends of the runs after those, the newest first
  };

  struct Asked {
    uint64_t request = 0;
    uint64_t keys = 0;
  };

  struct Resync {
    uint64_t request = 0;
    unsigned bits = 0;
    uint32_t hashed = 0;   // the hashes of all leaves before this one were sent
    uint32_t told = 0;     // the receiver has compared all leaves before this one
    uint32_t through = 0;  // the missing values of all leaves before this one were sent
    std::deque<DifferingLeaves> differing;
    size_t next = 0;  // the index of the next leaf to send in differing.front()
    // The leaf being sent, if it takes several messages.
    std::unique_ptr<LeafInParts> leaf = nullptr;
    size_t bytes = 0;  // the total size of the values sent
    uint64_t at_us = 0;
    bool descends = false;
    std::deque<MerkleSegment> segments = {};  // hashed subtrees that the receiver may still query
    RenamedKeys renamed = {};
    std::unique_ptr<RenamedValue> renamed_value = nullptr;  // the one being sent
    size_t renamed_starts = 0;
    std::unique_ptr<DeferredChanges> held = nullptr;  // no data is read until these are sent
    uint64_t held_count = 0;
    size_t credit = 0;  // work that is exempt from the throttle, in key lookups
  };

  [[nodiscard]] PartitionEpoch where() const { return {.partition = index_, .epoch = epoch_}; }

  // Follows the backlog's links for a bounded time, to fill `tail.next` or add a checkpoint.
  // Returns false if a change is missing.
  [[nodiscard]] bool find_changes(Tail& tail) const;
  void end_resync(NodeNumber to, const Resync& resync);
  void request_resync(NodeNumber to, const Asked& asked);
  void begin_resync(NodeNumber to, const Asked& asked);
  size_t continue_tail(NodeNumber to, Tail& tail);
  size_t continue_resync(NodeNumber to, Resync& resync);
  size_t send_leaves(NodeNumber to, Resync& resync);
  [[nodiscard]] uint8_t segment_height(const Resync& resync) const;
  size_t hash_segment(NodeNumber to, Resync& resync);
  void send_tree_hashes(NodeNumber to, Resync& resync, const TreeNodes& nodes);
  size_t send_values(NodeNumber to, Resync& resync);

  struct Filled {
    size_t keys = 0;      // the number of keys that were sent completely
    size_t elements = 0;  // the number of collection elements sent as parts of large values
  };

  [[nodiscard]] Filled fill_values(Resync& resync, LeafValues& values);
  void note_change(std::string_view batch);
  void hold_if_congested(NodeNumber to, Resync& resync, std::string_view batch);
  // Returns the cost, or nothing if a change was lost.
  [[nodiscard]] std::optional<size_t> send_held(NodeNumber to, Resync& resync);
  [[nodiscard]] bool is_too_far_behind(const Resync& resync) const;
  size_t send_renamed(NodeNumber to, Resync& resync);
  void send_end(NodeNumber to, uint64_t request, bool is_empty = false);
  void send_size(NodeNumber to, uint64_t request);

  Context& context_;
  PartitionIndex index_;
  const ReplicaState& state_;
  const ResultTable& results_;
  Epoch epoch_{0};
  Backlog::Offset newest_{0};  // the backlog offset of the replica's newest change
  std::map<NodeNumber, Resync> resyncs_;
  std::map<NodeNumber, Tail> tails_;
  std::map<NodeNumber, Asked> asked_;  // resyncs that are queued in ResyncScheduler
  // Replicas that are installing a large resync, and until when that holds up further resyncs.
  std::map<NodeNumber, uint64_t> installing_;
  bool is_urgent_ = false;
};

// Returns true if a Merkle resync must start again after this change. A swap record moves the keys
// that both sides have compared, or are sending.
[[nodiscard]] bool restarts_resync(std::span<const store::Mutation> change);

}  // namespace quoris::data
