// Requests: the interface through which this node's clients reach the cluster's data.
//
// If this node is the primary, a command runs at once, between begin_run() and is_settled(). Other
// commands are submitted, and the primary's Executor runs them. While a primary is unreachable or
// is not waited for, writes may be stored as hints, which go to a separate database.
// All calls forward to cluster/data, which the server doesn't see.
// docs/internals/protocol.md, "Replies", and repair.md, "Hints".
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "cluster/member/contract/local_read.h"
#include "cluster/member/contract/request.h"
#include "cluster/member/contract/transactions.h"

namespace quoris::data {
class Replicator;
}

namespace quoris::store {
struct Mutation;
}

namespace quoris::member {

class Segment;
struct RunResult;

class Requests {
 public:
  // `replicator` must outlive this object.
  explicit Requests(data::Replicator& replicator) : replicator_(replicator) {}

  void submit(Command&& command, Ended&& ended);
  // Called when a session is destroyed. With `drops_reads`, its pending reads are given up.
  void forget(uint64_t connection, bool drops_reads);
  // Cancels the connection's pending requests to a partition or to the sequencer, at the next tick.
  void give_up_lane(PartitionIndex partition, uint64_t connection);

  // --- the order of a connection -----------------------------------------------------------------
  // Returns true if the work need not wait for its connection's earlier work. submit() asks itself.
  [[nodiscard]] bool may_start(uint64_t connection, const OrderedWork& work);
  // Calls `wake` at the end of a turn, once the connection's next command may start.
  void await(uint64_t connection, const OrderedWork& work, std::function<void()> wake);

  // Adds a command to its connection's open work, until close(), or for a plan until forget().
  // `resume` is called at the end of a turn. A message gets `done` when it may be published, or
  // `refused` if it must fail. A split read gets `done` when it may use its responses, or `refused`
  // if it must be sent again.
  [[nodiscard]] Ticket open(uint64_t connection, const OrderedWork& work, Ended&& resume = {});
  // Called when a split read has all its responses.
  void note_answered(Ticket split_read);
  void close(Ticket ticket);
  // Refuses requests and messages of the connection that have not started.
  void fail_held(uint64_t connection, Held which);

  // Returns true if a hint or a read without the primary would overtake an earlier request. With
  // `writes_only`, the reads that were already sent don't count.
  [[nodiscard]] bool would_overtake(PartitionIndex partition, uint64_t connection,
                                    bool writes_only);
  // Call it before storing a hint for the connection. The connection's pending reads are then not
  // resent, because they would see the later write.
  // REQUIRES: !would_overtake(), at least for writes.
  void note_hint(PartitionIndex partition, uint64_t connection);

  // --- primaries ---------------------------------------------------------------------------------
  // Returns true if the partition's primary is unreachable or has not answered for a while.
  [[nodiscard]] bool is_silent(PartitionIndex partition) const;

  // Returns true if a multi-partition read may now be sent as one request per primary.
  [[nodiscard]] bool may_batch_reads() const;
  // Returns true if the map names this node as the primary, even if it does not serve yet.
  [[nodiscard]] bool is_primary(PartitionIndex partition) const;
  // Returns the epoch that this node's data path has entered.
  [[nodiscard]] Epoch epoch_of(PartitionIndex partition) const;
  // Prefetches what commands for these partitions will touch, if they run in place.
  void prefetch(std::span<const PartitionIndex> partitions) const;

  // --- the local fast path -----------------------------------------------------------------------
  // Prepares a command to run at once on this node. Returns nothing if the caller must submit()
  // it instead, because this node is not the partition's primary or the command has to wait.
  [[nodiscard]] std::optional<LocalRun> begin_run(const OrderedWork& work, uint64_t connection,
                                                  Level read, Level write, bool is_read);

  // Call it after running a command locally. Returns true if its reply may be sent now. Otherwise
  // settle_later() must be called next. `now_us` may be any time since the command ran.
  [[nodiscard]] bool is_settled(PartitionIndex partition, const LocalRun& run, uint64_t now_us);
  // Waits until a command that ran here meets its consistency level. `ended` gets an empty string
  // if the original reply is still valid, or the new reply if the command ran again after a
  // failover. A command without `content` is never run again.
  void settle_later(Command&& command, const LocalRun& run, Ended&& ended);
  // Returns true if this node serves the partition, but the connection's commands can't run in
  // place before its open requests have ended.
  [[nodiscard]] bool is_behind_request(PartitionIndex partition, uint64_t connection);

  // --- segments (contract/segment.h) -------------------------------------------------------------
  // Like begin_run(), for a further command of a segment. REQUIRES: begin_run() has admitted one of
  // the same rank and levels, and only that connection has run since.
  [[nodiscard]] LocalRun continue_run(PartitionIndex partition, Level read, Level write,
                                      bool is_read);
  // REQUIRES: the command has just run.
  [[nodiscard]] RunResult result_of(PartitionIndex partition, const LocalRun& run);
  // Returns the change that a command must wait for if it has read only `keys`: a committed one if
  // none of them has changed since. REQUIRES: the command has just run, and changed nothing.
  [[nodiscard]] uint64_t awaited_by(PartitionIndex partition,
                                    std::span<const std::string_view> keys);
  // Replaces settle_later() for all commands of the segment. Either `ended` gets `done`, or the
  // segment expands. It must stay alive until then.
  void settle_segment(Command&& summary, Segment& segment, const RunResult& result, Ended&& ended);
  // If a failover has undone an entry that may block, it gets `redirected`, and all later work of
  // its connection waits without a timeout. The server runs the command under another connection
  // id, and then calls this. The later work then runs as new, or is refused.
  void resume_lane(uint64_t connection, bool may_run);

  // Runs the command of a blocked client at once, even ahead of requests that wait for buffer
  // space. Returns nothing if the caller must submit() it. Otherwise settle_later() must be called
  // next, unless the client gets no reply.
  [[nodiscard]] std::optional<LocalRun> run_woken(const Command& command, std::string& reply);

  // --- reads from this node's replicas -----------------------------------------------------------
  [[nodiscard]] ReadRole read_role(PartitionIndex partition) const;
  // Prefetches what check_read() will touch, and returns true, unless the role is `none`.
  [[nodiscard]] bool prefetch_read(PartitionIndex partition) const;
  // Opens a barrier for the commands that have arrived. Its map check leaves when the turn ends.
  [[nodiscard]] ReadBarrier open_barrier();
  // Returns whether the read may run here. Without a barrier, `waits` means that one is worth
  // opening. After `ready`, the read must run before anything else does.
  [[nodiscard]] ReadDecision check_read(const LocalRead& read, const ReadBarrier* barrier);
  // Call it when a read runs whose decision was `held`.
  [[nodiscard]] HeldRead hold_read(PartitionIndex partition) const;
  // Returns `ready` if the reply may leave, or `declined` if the read must run again as a request.
  [[nodiscard]] ReadDecision check_held(const HeldRead& read);
  // Returns true while reads of the partition should go on waiting for the barrier of this round.
  [[nodiscard]] bool is_barrier_pending(PartitionIndex partition, uint64_t round) const;
  // Counts the events that may have changed the answers of is_barrier_pending() or check_held().
  [[nodiscard]] uint64_t barrier_events() const;
  // Returns true if a replica has a change that only the end of the turn will write to the log.
  [[nodiscard]] bool has_unlogged_changes() const;
  // Call it before a local read. Returns false if the primary will learn of it without
  // note_access().
  [[nodiscard]] bool wants_access(PartitionIndex partition);
  // Tells the primary that a local read has changed the key's LRU or LFU clock to `access`.
  void note_access(PartitionIndex partition, DbIndex number, std::string_view key, uint32_t access);

  // Returns a mark for this moment, which is usable for some seconds.
  [[nodiscard]] uint64_t mark_changes();
  // Returns false only if none of the keys has changed on this node since the mark.
  [[nodiscard]] bool has_changed(std::span<const std::string_view> keys, uint64_t mark) const;

  // --- transactions across partitions ------------------------------------------------------------
  // These are about scripts that have needed another partition; see Command::script.
  [[nodiscard]] bool is_redirected(uint64_t script) const;
  // Returns true if the script runs at its primaries again, with Order::is_fence.
  [[nodiscard]] bool has_returned(uint64_t script) const;
  void note_redirected(uint64_t script);
  // Counts a call that has run at the sequencer because its script was redirected.
  void note_sequenced(uint64_t script, bool has_stayed);

  // Returns the newest batch that is known to be committed. No local replica has applied a newer
  // one.
  [[nodiscard]] BatchId newest_committed() const;
  void note_committed(BatchId batch);
  // Returns the newest batch that the local replica has applied.
  [[nodiscard]] BatchId newest_applied(PartitionIndex partition) const;
  // Returns the mutations in the local replica's prepare record. They point into the record.
  [[nodiscard]] std::vector<store::Mutation> prepared_writes(PartitionIndex partition);

  // Returns true if submit() would send the command to the sequencer.
  [[nodiscard]] bool is_transaction(const Command& command) const;
  // Returns the bytes of the store that open transactions are about to free.
  [[nodiscard]] size_t transient_memory() const;
  // Fails the script that this node's sequencer keeps rerunning. Returns false if there is none.
  [[nodiscard]] bool kill_reruns();

  // Makes this node's sequencer begin no batch for this long; 0 resumes.
  void pause_sequencer(uint64_t duration_us);

  // Returns true if a transaction has locked the key at this primary.
  [[nodiscard]] bool is_locked(PartitionIndex partition, std::string_view key) const;

  // --- hinted handoff ----------------------------------------------------------------------------
  [[nodiscard]] bool may_store_hints() const;
  // Returns the keyspace in which a write to database `number` is stored as a hint.
  [[nodiscard]] DbIndex hint_database(DbIndex number) const;
  [[nodiscard]] bool has_hint(DbIndex number, std::string_view key) const;

  // Receives whether the key existed, or nothing if the primary has not answered yet.
  using Removed = std::function<void(std::optional<bool> was_there)>;

  // Stores a hint that deletes the key. `ended`, if set, is called in a later turn.
  // REQUIRES: a batch of the outbox is open.
  void add_delete_hint(DbIndex number, std::string_view key, Removed ended);

  // --- client-side caching -----------------------------------------------------------------------
  // Tells other nodes whether this node needs invalidations for client-side caching.
  void subscribe_to_invalidations(bool is_on);
  // Returns true if `node` is known to send invalidations to this node.
  [[nodiscard]] bool is_notified_by(NodeNumber node) const;
  [[nodiscard]] bool is_notified_by_all() const;

 private:
  data::Replicator& replicator_;
};

}  // namespace quoris::member
