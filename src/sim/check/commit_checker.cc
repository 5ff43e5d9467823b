#include "sim/check/commit_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/field_codec.h"
#include "cluster/data/coordinator/lanes.h"
#include "routing/shared_data.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"
#include "store/catalog_key.h"

namespace quoris::sim {

CommitChecker::CommitChecker(World& world, Losses& losses, ReplicationChecker& replication)
    : Checker(world), losses_(losses), replication_(replication) {
  replication.set_listener(*this);
}

// --- records ------------------------------------------------------------------------------------

// The machine sees a batch before its replicator has numbered it.
void CommitChecker::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  const store::PartitionLayout layout = layout_of(machine);
  for (const store::Mutation& mutation : batch) {
    if (!layout.is_records(mutation.db) || data::is_journal_record(mutation.key) ||
        mutation.key == store::kCatalogKey)
      continue;
    const PartitionIndex index = layout.partition_of(mutation.db);
    const data::Partition& partition = replicator_of(machine)->partition(index);
    if (!partition.is_led_here() || !is_watching()) continue;
    Change change{.partition = index,
                  .position = partition.replica().state().position,
                  .replicas = partition.entry().replicas};
    ++change.position.count;
    if (mutation.key == data::kCommitRecordsKey) {
      data::Replicator& replicator = machine.node()->shared_data()->replication().replicator();
      on_commit_records(change, mutation.value, replicator.sequencer().has_batch_at_level_all());
    } else {
      on_partition_record(partition, change, mutation.value);
    }
  }
}

void CommitChecker::on_partition_record(const data::Partition& partition, const Change& change,
                                        std::string_view value) {
  const std::optional record = decode_fields<data::PartitionRecord>(value);
  if (!record) return;
  const PartitionIndex index = change.partition;
  if (record->prepared) {
    batches_[record->prepared->batch].shares[index].prepare = change;
    prepares_[index][change.position] = record->prepared->batch;
    return;
  }
  // The locks are released after the record is dropped.
  if (partition.locks() == nullptr) return;
  const BatchId id = partition.locks()->batch();
  Batch& batch = batches_[id];
  Share& share = batch.shares[index];
  share.end = std::min(share.end.value_or(change.position), change.position);
  if (record->applied == id) {
    if (!share.apply) share.apply = change;
    if (!is_logged(batch.commit)) {
      complain_of(index, id, "is applied before a majority has logged its commit record");
    }
  } else if (!share.apply) {
    share.is_aborted = true;
    if (newest_epoch(data::kSequencerPartition) == data::epoch_of(id)) {
      share.is_aborted_in_epoch = true;
    }
  }
  check_outcome(id);
}

void CommitChecker::on_commit_records(const Change& change, std::string_view value,
                                      bool is_at_all) {
  std::optional records = decode_fields<std::vector<data::CommitRecord>>(value);
  if (!records) return;
  Sequencer& sequencer = sequencers_[change.position.synced];
  for (const data::CommitRecord& old : sequencer.records) check_dropped(old, *records);
  for (const data::CommitRecord& record : *records) {
    if (record.partitions.empty() || batches_[record.batch].commit) continue;
    batches_[record.batch].commit = change;
    sequencer.commits.insert(change.position.count);
    check_prepared(record, is_at_all && data::epoch_of(record.batch) == change.position.synced);
    check_outcome(record.batch);
  }
  sequencer.records = std::move(*records);
}

void CommitChecker::check_prepared(const data::CommitRecord& record, bool is_at_all) {
  for (const PartitionIndex index : record.partitions) {
    const std::optional<Change>& prepare = batches_[record.batch].shares[index].prepare;
    if (!prepare || !is_logged(prepare)) {
      complain_of(index, record.batch, "commits before a majority has logged its prepare record");
      continue;
    }
    const auto has_logged = [&](NodeNumber node) {
      return is_logged(
          Change{.partition = index, .position = prepare->position, .replicas = {node}});
    };
    if (!is_at_all || std::ranges::all_of(prepare->replicas, has_logged)) continue;
    complain_of(index, record.batch, "commits at ALL before all have logged its prepare record");
  }
}

void CommitChecker::check_dropped(const data::CommitRecord& old,
                                  const std::vector<data::CommitRecord>& records) {
  const auto kept = std::ranges::find(records, old.batch, &data::CommitRecord::batch);
  for (const PartitionIndex index : old.partitions) {
    if (kept != records.end() && std::ranges::count(kept->partitions, index) > 0) continue;
    if (is_logged(batches_[old.batch].shares[index].apply)) continue;
    complain_of(index, old.batch, "loses its commit record before a majority has logged its apply");
  }
}

// A deposed sequencer may still write a commit record, which never reaches a majority.
void CommitChecker::check_outcome(BatchId id) {
  const Batch& batch = batches_[id];
  const bool is_applied = std::ranges::any_of(
      batch.shares, [](const auto& one) { return one.second.apply.has_value(); });
  for (const auto& [index, share] : batch.shares) {
    if ((share.is_aborted && is_applied) || (share.is_aborted_in_epoch && batch.commit)) {
      complain_of(index, id, "is committed, but its prepare record was dropped without an apply");
    }
  }
}

// --- answers ------------------------------------------------------------------------------------

void CommitChecker::on_answer(PartitionIndex index, const topology::Partition& entry,
                              const data::Origin& origin, const data::Answer& answer,
                              uint64_t count) {
  if (answer.outcome != data::Outcome::done) return;
  const auto change = [&] {
    return Change{.partition = index,
                  .position = {.synced = entry.epoch, .count = count},
                  .replicas = entry.replicas};
  };
  if (answer.attempt == data::kStepAttempt) return on_step_answer(change(), answer);
  if (index != data::kSequencerPartition || !is_watching()) return;
  Sequencer& sequencer = sequencers_[entry.epoch];
  check_finality(sequencer, origin, answer.id, count);
  if (!sequencer.commits.contains(count)) return;
  if (is_open_transaction(origin, answer.id) && !is_logged(change())) {
    complain_of(index, fmt::format("transaction {} of node {} is answered before a majority has "
                                   "logged its commit record",
                                   answer.id, raw(origin.node)));
  }
}

// The sequencer answers an uncertain transaction too, although its coordinator has given it up.
void CommitChecker::check_finality(Sequencer& sequencer, const data::Origin& origin, uint64_t id,
                                   uint64_t count) {
  std::map<uint64_t, Uncertain>& uncertain = sequencer.uncertain[{origin.node, origin.boot}];
  if (const auto own = uncertain.find(id); own != uncertain.end()) {
    if (count <= own->second.settled.value_or(count) || !sequencer.commits.contains(count)) return;
    return complain_of(data::kSequencerPartition,
                       fmt::format("uncertain transaction {} of node {} commits after a later one "
                                   "was answered",
                                   id, raw(origin.node)));
  }
  if (uncertain.empty() || !is_open_transaction(origin, id)) return;
  for (auto& [earlier, one] : uncertain) {
    if (id > one.last_id && !one.settled) one.settled = count;
  }
}

bool CommitChecker::is_open_transaction(const data::Origin& origin, uint64_t id) {
  Machine* const machine = machine_of(world(), origin.node);
  if (machine == nullptr || replicator_of(*machine) == nullptr) return false;
  if (machine->member()->boot() != origin.boot) return false;
  data::Replicator& replicator = machine->node()->shared_data()->replication().replicator();
  return replicator.coordinator().partition_of(id) == member::sequencer_of(partitions_on(*machine));
}

void CommitChecker::on_step_answer(const Change& change, const data::Answer& answer) {
  if (!is_watching()) return;
  const uint64_t count = change.position.count;
  const data::Purpose purpose = data::purpose_of(answer.id);
  if (!is_logged(change)) {
    const char* const what = purpose == data::Purpose::lock    ? "a grant"
                             : purpose == data::Purpose::apply ? "the acknowledgement of an apply"
                                                               : "the answer to a step";
    complain_of(change.partition,
                fmt::format("{} leaves before a majority has logged change {}", what, count));
  }
  if ((purpose != data::Purpose::vote && purpose != data::Purpose::run) || is_confirmed_) return;
  // A primary that leads the next epoch too may send the vote in that epoch.
  const auto& prepares = prepares_[change.partition];
  const auto is_voted_on = [count](const auto& one) { return one.first.count == count; };
  if (std::any_of(prepares.rbegin(), prepares.rend(), is_voted_on)) return;
  complain_of(change.partition, "a vote has neither a prepare record nor a confirmed epoch");
}

void CommitChecker::on_agreement(PartitionIndex index, const data::Position& position) {
  const auto& prepares = prepares_[index];
  const auto later = prepares.upper_bound(position);
  if (later == prepares.begin() || !is_watching()) return;
  const auto& [prepared, id] = *std::prev(later);
  Batch& batch = batches_[id];
  const std::optional<data::Position>& end = batch.shares[index].end;
  if (prepared.synced != position.synced || !batch.commit || (end && *end <= position)) return;
  complain_of(index, id, "is committed, but an agreement read shows the state before its apply");
}

void CommitChecker::on_uncertain(const data::OpenRequest& write,
                                 const data::Coordinator& coordinator) {
  for (size_t i = 0; i < world().nodes() && is_watching(); ++i) {
    Machine& machine = world().machine(i);
    const data::Replicator* const replicator = replicator_of(machine);
    if (replicator == nullptr || &replicator->coordinator() != &coordinator) continue;
    if (write.command.partition != member::sequencer_of(partitions_on(machine))) return;
    const std::pair origin(machine.member()->number(), machine.member()->boot());
    sequencers_[write.epoch].uncertain[origin][write.id] = {.last_id = coordinator.last_id()};
  }
}

// --- helpers ------------------------------------------------------------------------------------

// A second founder's events can't be told from the real cluster's, and ignoring them leaves gaps.
bool CommitChecker::is_watching() {
  is_over_ =
      is_over_ || excuse_if(replication_.has_second_founder(), Excuse::commits_second_cluster);
  return !is_over_;
}

Epoch CommitChecker::newest_epoch(PartitionIndex index) {
  return entry_in(*newest_map(world()), index).epoch;
}

bool CommitChecker::is_logged(const std::optional<Change>& change) {
  return change && (replication_.is_logged(change->partition, change->replicas, change->position) ||
                    excuse_if(newest_epoch(change->partition) > change->position.synced,
                              Excuse::commits_later_epoch));
}

void CommitChecker::complain_of(PartitionIndex index, BatchId id, std::string_view text) {
  const uint64_t number = raw(id) - raw(data::batch_id(data::epoch_of(id), 0));
  complain_of(index, fmt::format("batch ({}, {}) {}", raw(data::epoch_of(id)), number, text));
}

void CommitChecker::complain_of(PartitionIndex index, const std::string& text) {
  if (!losses_.of(index).empty() || !losses_.of(data::kSequencerPartition).empty()) {
    return losses_.count_excuse(Excuse::commits_loss);
  }
  complain(fmt::format("{} us: partition {}: {}", world().now_us(), raw(index), text));
}

}  // namespace quoris::sim
