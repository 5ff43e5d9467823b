// CommitChecker: the promises of two-phase commit (docs/internals/transactions.md), checked against
// the records that primaries write and the positions that replicas have logged.
//
//  - A primary answers a step only with what a majority has logged. A vote without a prepare record
//    is a confirmed answer.
//  - A commit record is written only when all its partitions have a prepare record on a majority.
//    At ALL, every replica must have it.
//  - A batch is applied or answered only when its commit record is on a majority.
//  - No prepare record is aborted if its batch is applied elsewhere, or if the batch's sequencer is
//    still the newest and writes a commit record.
//  - A commit record names a partition until that partition's apply is on a majority.
//  - No agreement read shows a state between the prepare and the apply of a committed batch.
//  - An uncertain transaction does not commit after a later one of its node has been answered.
//
// A change counts as logged once its partition has a newer epoch, whose replicas may be others.
// ReplicationChecker checks that epochs lose nothing. An allowed loss excuses its partition, or all
// partitions if it is the sequencer's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/data/transactions/records.h"
#include "sim/check/replication_checker.h"

namespace quoris::sim {

class CommitChecker final : public Checker, private ReplicationChecker::Listener {
 public:
  CommitChecker(World& world, Losses& losses, ReplicationChecker& replication);

  [[nodiscard]] std::string_view name() const override { return "commits"; }

 private:
  using BatchId = member::BatchId;

  struct Change {
    PartitionIndex partition{0};
    data::Position position;
    std::vector<NodeNumber> replicas;
  };

  // A batch's part in one partition. After a failover there may be several applies and aborts.
  struct Share {
    std::optional<Change> prepare;
    std::optional<Change> apply;        // the first one
    std::optional<data::Position> end;  // the lowest position of an apply or abort
    bool is_aborted = false;
    bool is_aborted_in_epoch = false;  // the batch's sequencer was the newest at that time
  };

  struct Batch {
    std::map<PartitionIndex, Share> shares;
    std::optional<Change> commit;
  };

  // A transaction whose client got -UNCERTAIN.
  struct Uncertain {
    uint64_t last_id = 0;                  // its node's later requests have higher ids
    std::optional<uint64_t> settled = {};  // the change as of which one of them was first answered
  };

  // The state of the sequencer in one epoch.
  struct Sequencer {
    std::vector<data::CommitRecord> records;
    std::set<uint64_t> commits;  // the changes that commit a batch
    std::map<std::pair<NodeNumber, BootNumber>, std::map<uint64_t, Uncertain>> uncertain;  // by id
  };

  // --- records
  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override;
  void on_partition_record(const data::Partition& partition, const Change& change,
                           std::string_view value);
  void on_commit_records(const Change& change, std::string_view value, bool is_at_all);
  void check_prepared(const data::CommitRecord& record, bool is_at_all);
  void check_dropped(const data::CommitRecord& old, const std::vector<data::CommitRecord>& records);
  void check_outcome(BatchId id);

  // The cluster's later power cut may lose data without an entry in Losses.
  void on_rest() override { is_over_ = true; }

  // --- answers
  void on_reply(const data::Watcher::Reply& reply) override { is_confirmed_ = reply.read != 0; }

  void on_answer(PartitionIndex index, const topology::Partition& entry, const data::Origin& origin,
                 const data::Answer& answer, uint64_t count) override;
  void check_finality(Sequencer& sequencer, const data::Origin& origin, uint64_t id,
                      uint64_t count);
  void on_step_answer(const Change& change, const data::Answer& answer);
  void on_agreement(PartitionIndex index, const data::Position& position) override;
  void on_uncertain(const data::OpenRequest& write, const data::Coordinator& coordinator) override;
  [[nodiscard]] bool is_open_transaction(const data::Origin& origin, uint64_t id);

  [[nodiscard]] bool is_watching();
  [[nodiscard]] Epoch newest_epoch(PartitionIndex index);
  [[nodiscard]] bool is_logged(const std::optional<Change>& change);
  void complain_of(PartitionIndex index, BatchId id, std::string_view text);
  void complain_of(PartitionIndex index, const std::string& text);

  Losses& losses_;
  ReplicationChecker& replication_;
  std::map<BatchId, Batch> batches_;
  std::map<PartitionIndex, std::map<data::Position, BatchId>> prepares_;
  std::map<Epoch, Sequencer> sequencers_;
  bool is_confirmed_ = false;  // the reply that is being sent has waited for a confirmation
  bool is_over_ = false;
};

}  // namespace quoris::sim
