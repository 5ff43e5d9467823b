#include "routing/spools/merger.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/contract/keyless_read.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/spools/protocol.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr PartitionIndex kMergingPartition{0};

// The time from one round to the next doubles after each empty one. Longer times add lag, and
// shorter ones cost each primary a lookup per partition more often.
constexpr uint64_t kMergePauseMinUs = 20'000;
constexpr uint64_t kMergePauseMaxUs = 100'000;

// The text in all answers of a round, and in that of a quiet partition that is asked by itself.
// More raises the throughput on slow links, and lengthens the owner's turn.
constexpr size_t kMergeRoundBytes = size_t{4} << 20;
constexpr size_t kMergePartitionBytes = size_t{64} << 10;
constexpr size_t kMergeJoinedBytes = size_t{64} << 10;
constexpr unsigned kMergePassesMax = 8;

}  // namespace

store::SpoolRecords SpoolMerger::records() {
  return {storage_.store(), storage_.outbox(), kMergingPartition, runtime_.data_time_ms()};
}

store::MergeState SpoolMerger::read_state() {
  return {records(), storage_.journal().map_generation(), runtime_.partitions()};
}

bool SpoolMerger::may_merge() {
  LocalJournal& journal = storage_.journal();
  return journal.map_generation() != 0 && journal.is_owner() &&
         (runtime_.replication()->may_maintain(kMergingPartition) ||
          QUORIS_PLANTED("spools: the merge continues during a handover")) &&
         runtime_.gate().allows(GateAction::maintain) &&
         journal.status().header.generation == journal.map_generation();
}

bool SpoolMerger::is_committed() {
  const member::Replication& replication = *runtime_.replication();
  const member::Position now = replication.position(kMergingPartition);
  if (now.synced != merged_.synced) merged_ = now;
  return replication.is_committed(kMergingPartition, merged_) ||
         QUORIS_PLANTED("spools: uncommitted cursors allow trimming");
}

void SpoolMerger::run(uint64_t now_us) {
  if (round_ && round_->open == 0 && !advance(*round_)) round_.reset();
  if (round_ || now_us < due_us_ || !may_merge() || !is_committed()) return;
  if (storage_.durability().is_log_behind()) return;
  // After a stall, full rounds would push bytes out of memory before anyone has read them.
  if (storage_.journal().is_ahead_of_disks() &&
      !QUORIS_PLANTED("spools: the merge outruns the disk backlog"))
    return;
  begin_round(now_us);
}

void SpoolMerger::begin_round(uint64_t now_us) {
  pause_us_ = std::clamp(2 * pause_us_, kMergePauseMinUs, kMergePauseMaxUs);
  due_us_ = now_us + pause_us_;
  Round& round =
      round_.emplace(Round{.generation = storage_.journal().map_generation(),
                           .watermark = storage_.store().versions().next(runtime_.data_time_ms()),
                           .state = read_state(),
                           .epochs = std::vector<Epoch>(runtime_.partitions())});
  const topology::ClusterMap& map = runtime_.cluster()->map();
  std::map<NodeNumber, std::vector<PartitionIndex>> by_primary;
  for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
    by_primary[map.partitions[i].primary.node].push_back(PartitionIndex{i});
  }
  for (auto& [node, partitions] : by_primary) {
    ask(round, std::move(partitions), kMergeRoundBytes / by_primary.size());
  }
}

void SpoolMerger::ask(Round& round, std::vector<PartitionIndex> partitions, size_t bytes_max) {
  member::Requests& requests = runtime_.replication()->requests();
  store::SpoolQuery query{
      .generation = round.generation,
      .watermark = round.watermark,
      .bytes_max = QUORIS_LIMIT("spools: answers are small", bytes_max, size_t{2048})};
  for (const PartitionIndex partition : partitions) {
    query.cursors.push_back(round.state.cursor(partition));
    round.epochs[raw(partition)] = requests.epoch_of(partition);
  }
  member::Command command{
      .connection = kSpoolConnections,
      .partition = partitions.front(),
      .write = member::kKeylessRead,
      .is_read = true,
      .content = spool_request(RemoteRequestKind::spool_read, SpoolRead(std::move(query)))};
  if (QUORIS_PLANTED("spools: uncommitted entries are merged")) command.read = Level::one;
  if (round.passes == 0) command.batched = partitions;
  ++round.open;
  requests.submit(std::move(command), [this, &round, partitions = std::move(partitions)](
                                          member::Outcome outcome, const std::string& reply) {
    --round.open;
    auto extract = decode_fields<store::SpoolExtract>(reply);
    if (outcome == member::Outcome::done && extract) {
      return on_extract(round, partitions.front(), *std::move(extract));
    }
    round.unanswered.insert(round.unanswered.end(), partitions.begin(), partitions.end());
  });
}

void SpoolMerger::on_extract(Round& round, PartitionIndex first, store::SpoolExtract extract) {
  const topology::Partition& entry = runtime_.cluster()->map().partitions[raw(first)];
  if (entry.epoch == round.epochs[raw(first)] &&
      std::ranges::find(round.informed, entry.primary) == round.informed.end()) {
    round.informed.push_back(entry.primary);
  }
  if (round.passes > 0 && !QUORIS_PLANTED("spools: a busy partition gets a small share")) {
    busy_.erase(first);
    if (extract.until < round.watermark || extract.entries.size() > kMergePartitionBytes / 4)
      busy_.insert(first);
  }
  round.extracts.push_back(std::move(extract));
}

// Returns true if the partition has begun just one more epoch, at a primary that had seen the
// watermark by then. Rebalancing begins epochs all the time, so no round would end without this.
bool SpoolMerger::has_informed_successor(const Round& round, PartitionIndex partition) const {
  const topology::Partition& entry = runtime_.cluster()->map().partitions[raw(partition)];
  const auto informed = std::span(round.informed).first(round.informed_earlier);
  return raw(entry.epoch) == raw(round.epochs[raw(partition)]) + 1 &&
         std::ranges::find(informed, entry.primary) != informed.end() &&
         !QUORIS_PLANTED("spools: each new epoch prolongs a round");
}

bool SpoolMerger::advance(Round& round) {
  const member::Requests& requests = runtime_.replication()->requests();
  if (!may_merge() || round.generation != storage_.journal().map_generation() ||
      requests.epoch_of(kMergingPartition) != merged_.synced) {
    return false;
  }
  // A new primary may have issued stamps below the watermark, which it has not seen. If an answer
  // depends on such a write, the answer's frame has made this node enter the new epoch.
  std::vector<PartitionIndex> again = std::exchange(round.unanswered, {});
  for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
    const PartitionIndex partition{i};
    if (round.epochs[i] == requests.epoch_of(partition)) continue;
    if (QUORIS_PLANTED("spools: a round ignores a new primary")) break;
    if (has_informed_successor(round, partition)) {
      round.epochs[i] = requests.epoch_of(partition);
    } else if (std::ranges::find(again, partition) == again.end()) {
      again.push_back(partition);
    }
  }
  if (again.empty()) merge(round);
  if (again.empty() || ++round.passes == kMergePassesMax) return false;
  round.informed_earlier = round.informed.size();
  // Unlike a batched read, these requests wait for takeovers and primary transfers.
  for (const PartitionIndex partition : again) {
    const size_t share = busy_.contains(partition) ? kMergeRoundBytes / busy_.size() : 0;
    ask(round, {partition}, std::max(share, kMergePartitionBytes));
  }
  return true;
}

void SpoolMerger::merge(Round& round) {
  storage_.outbox().begin();
  round.state.merge(round.extracts, *this);
  flush_text();
  bool has_merged = false;
  {
    store::SpoolRecords own = records();
    has_merged = round.state.save(own);
  }
  storage_.outbox().end();
  if (has_merged) merged_ = runtime_.replication()->position(kMergingPartition);
  const auto is_full = [&](const store::SpoolExtract& one) { return one.until < round.watermark; };
  if (due_us_ == 0 || std::ranges::any_of(round.extracts, is_full)) return hurry();
  if (has_merged || std::ranges::any_of(round.extracts, &store::SpoolExtract::has_more)) {
    due_us_ -= std::exchange(pause_us_, kMergePauseMinUs) - kMergePauseMinUs;
  }
}

// --- the journal --------------------------------------------------------------------------------

void SpoolMerger::append(const store::TextUnit& unit) {
  // The journal treats a PING specially, and a large unit is not worth another copy.
  const bool is_alone = unit.text.size() >= kMergeJoinedBytes || is_journal_ping(unit.text);
  if (is_alone || joined_text_.size() >= kMergeJoinedBytes) flush_text();
  if (is_alone) return storage_.journal().append(unit, true);
  if (joined_text_.empty()) {
    joined_ = {.first_db = unit.first_db};
  } else if (joined_.last_db != unit.first_db) {
    joined_text_ += store::select_command(unit.first_db);
  }
  joined_text_ += unit.text;
  joined_.last_db = unit.last_db;
  joined_.unportable += unit.unportable;
}

void SpoolMerger::flush_text() {
  if (joined_text_.empty()) return;
  joined_.text = joined_text_;
  storage_.journal().append(joined_);
  joined_text_.clear();
}

void SpoolMerger::interrupt(const store::SpoolGap& gap) {
  if (gap.is_loss) {
    runtime_.log().write(LogLevel::warning,
                         "Followers need a full copy, because partition {} may have lost writes "
                         "that they have. A standby waits until REPLICAOF is repeated",
                         raw(gap.resume.partition));
    return storage_.journal().renew();
  }
  runtime_.log().write(
      LogLevel::warning,
      "Followers need a full copy, because writes of partition {} could not be journalled: they "
      "exceeded replication-buffer-limit while waiting, one was too large for the free memory, "
      "or a flush or SWAPDB ran partition by partition. If this repeats, raise that limit or "
      "memory-limit",
      raw(gap.resume.partition));
  storage_.journal().skip();
}

store::MergedCut SpoolMerger::position() {
  flush_text();
  const store::JournalStatus& status = storage_.journal().status();
  return {.id = status.header.id,
          .offset = status.end,
          .database = status.header.database.value_or(DbIndex{0})};
}

}  // namespace quoris::server
