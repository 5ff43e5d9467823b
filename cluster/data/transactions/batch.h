// Batch: transactions that share one round of locks and one two-phase commit.
//
// A batch locks what its requests are known to need, and runs them in a Workspace. If they meet
// other keys, it locks those too and runs again. Then it prepares the locked partitions, or
// validates the locks if nothing was written. The Sequencer decides what follows.
// A *delegated* batch has only commands in one slot, which their primaries lock, run and prepare in
// one step (batch_delegation.cc).
// docs/internals/requests.md, "Transactions".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "cluster/data/transactions/key_predictor.h"
#include "cluster/data/transactions/partition_refusals.h"
#include "cluster/data/transactions/step_sender.h"
#include "cluster/data/transactions/transaction_queue.h"
#include "cluster/data/transactions/value_fetcher.h"
#include "cluster/data/transactions/workspace.h"

namespace quoris::data {

class Batch {
 public:
  enum class Phase : uint8_t {
    locking,
    voting,
    voted,        // all partitions have voted yes, so the batch may commit
    failed,       // the batch must be aborted, and its requests run again
    cut_short,    // the same, because the delegated commands were too much for one batch
    unavailable,  // like `failed`, but a partition can't meet the level ALL
  };

  Batch(Context& context, StepSender& sender, ValueCache& cache, PinKeeper& pins,
        KeyPredictor& predictor, TransactionQueue& queue, BatchId id, Transactions requests,
        bool is_delegated);

  [[nodiscard]] BatchId id() const { return id_; }

  [[nodiscard]] Phase phase() const { return phase_; }

  [[nodiscard]] Level level() const { return level_; }

  // A message counts as a write. Without locks until the commit, later messages could overtake it.
  // Without a commit record, a retry after a failover would publish it again.
  [[nodiscard]] bool has_written() const { return has_written_; }

  // Returns true for the partition that has caused Phase::unavailable.
  [[nodiscard]] bool lacks_replica(PartitionIndex partition) const { return partition == lacking_; }

  // From the voting phase on, these are the requests that will commit. The others were put back.
  [[nodiscard]] Transactions& requests() { return requests_; }

  // Returns the partitions that may hold locks for this batch. Validated ones hold none.
  [[nodiscard]] std::vector<PartitionIndex> partitions();

  // Returns true if neither an answer nor an earlier batch is awaited.
  [[nodiscard]] bool can_advance() const;

  // Returns true before the early run, and when the first grants have arrived. More requests may
  // then join the batch. A second early run predicts less well: it misses the writes of the first.
  [[nodiscard]] bool may_grow() const {
    return phase_ == Phase::locking && runs_ == 0 && (has_grant_ ? !has_grown_ : needs_early_run_);
  }

  // Called after requests were appended to requests(), which had `size_before` until then.
  void on_grown(size_t size_before);

  // Sends the next steps. REQUIRES: can_advance(); no batch of the outbox is open.
  void advance();
  // `grant` is the decoded reply to a lock request, whose values are in the cache already.
  void on_answer(const Answer& answer, Grant* grant);
  // Fails a delegated command, unless the batch commits or the accusation is withdrawn.
  void on_accusation(uint64_t step_id, const member::Accusation& accusation);
  // Takes this batch's prepare record in a stable local replica as the partition's yes vote.
  void count_local_vote(PartitionIndex index, const Partition& partition);
  // Fails the first request if it has long been finding new keys. Returns false otherwise.
  [[nodiscard]] bool kill_reruns();
  // Follows partitions into their new epochs. Fails the batch if one has lost its locks.
  void check_epochs();
  // Fails the batch if a partition does not respond.
  void tick();
  // Adds an event to the traces of the requests, if any is traced.
  void trace(member::TransactionEvent event, uint32_t detail = 0) const;

 private:
  // The result of one run of the requests.
  struct Run {
    size_t kept = 0;  // the number of leading requests that count
    bool is_too_large = false;
  };

  struct Assignment {
    PartitionIndex partition{0};
    Transaction* command = nullptr;
  };

  struct Delegation {
    std::vector<Assignment> assignments;  // by partition, and then in the batch's order
    int64_t now_ms = 0;
    bool may_write = false;
    // These sum up the RunAnswers.
    bool is_complete = true;
    size_t results = 0;
    size_t answer_bytes = 0;
    uint32_t load = 0;
  };

  // Adds the needs of the requests from index `first` on.
  void take_in(size_t first);
  // Removes the cancelled requests. Fails the batch and returns false if no other is left.
  [[nodiscard]] bool drop_cancelled();
  // Returns true while the early runs wait for local replicas to apply the previous batch.
  [[nodiscard]] bool awaits_apply() const;
  // Adds the keys that the scripts are likely to use to the locks (key_predictor.h).
  void run_early();
  // Sends the missing lock requests. Returns false if there are none.
  bool request_locks();
  void request_lock(LockSet::Share& share);
  // Sends the new queries to each node. Returns false if there are none.
  bool request_queries();
  void on_query_answers(PartitionIndex partition, std::string_view reply);
  // Keeps the primaries from dropping their locks while other nodes work on queries.
  void renew_locks();
  void fetch_lacking();
  void set_aside_unavailable();
  void begin_run(Workspace& workspace);
  [[nodiscard]] Run run(Workspace& workspace);
  void run_request(Transaction& transaction, Workspace& workspace);
  // Returns the age of the batch once its first request keeps finding new keys, and 0 until then.
  [[nodiscard]] uint64_t searched_us() const;
  // Fails the batch if its first request may not run again. Returns true in that case.
  [[nodiscard]] bool stop_reruns();
  void request_votes(size_t kept);
  void await(LockSet::Share& share, const SentStep& sent);
  void start_timeout(size_t bytes);
  void fail(PartitionIndex partition);
  // Fails the batch's only request, or makes each of several run alone.
  void exceed_limit(member::TransactionFailure failure);

  [[nodiscard]] std::span<const Assignment> assigned_to(PartitionIndex partition) const;
  void request_runs();
  void request_run(LockSet::Share& share);
  void on_run_answer(LockSet::Share& share, std::string_view reply);
  void conclude_runs();
  void request_validations();

  Context& context_;
  StepSender& sender_;
  ValueCache& cache_;
  KeyPredictor& predictor_;
  TransactionQueue& queue_;
  BatchId id_;
  Transactions requests_;
  Level level_;
  LockSet locks_;
  ValueFetcher fetcher_;
  std::unique_ptr<Delegation> delegation_;  // null: the sequencer runs the requests
  Phase phase_ = Phase::locking;
  size_t awaited_ = 0;
  unsigned runs_ = 0;
  bool has_grant_ = false;
  bool has_grown_ = false;
  bool has_written_ = false;
  bool needs_early_run_ = false;
  bool is_traced_ = false;
  PartitionRefusals refusals_;
  std::optional<PartitionIndex> lacking_;
  member::LinkStates link_states_;
  std::vector<uint64_t> watch_tokens_;
  int64_t granted_ms_ = 0;  // the latest time of any grant
  uint64_t began_us_;
  uint64_t busy_before_us_;  // this node's total busy time when the batch began
  uint64_t sent_us_ = 0;     // when the awaited steps were sent
  uint64_t due_us_ = 0;
  uint64_t renewed_us_ = 0;
  std::vector<PartitionIndex> queried_;  // for each node, the partition that got its QueryStep
  uint64_t busy_runs_us_ = 0;  // the time of its own runs that BusyWatch::working_us() leaves out
};

}  // namespace quoris::data
