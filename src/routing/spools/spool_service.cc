#include "routing/spools/spool_service.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/exec/command_memory.h"
#include "server/exec/exec.h"
#include "server/runtime/runtime.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// Full chunks are trimmed often, because they count against the limit. Trimming the others takes a
// change for each partition that has had a write.
constexpr uint64_t kSpoolSweepUs = 50'000;
constexpr uint64_t kSpoolThoroughSweepUs = 2'000'000;

// The spools take at most this multiple of their budget, because a replica may have less memory.
constexpr size_t kSpoolOverdraft = 8;

// A later watermark could exhaust the version clock.
constexpr int64_t kWatermarkMsMax = version_ms(store::Version{UINT64_MAX}) - (int64_t{1} << 31);

}  // namespace

uint64_t SpoolService::now_us() const { return runtime_.env().clock.monotonic_ns() / kNsPerUs; }

void SpoolService::run() {
  if (runtime_.partitions() == 1) return;
  LocalJournal& journal = storage_.journal();
  if (journal.map_generation() == 0 && !merger_.has_work() &&
      !storage_.store().has_needed(store::DataFormat::journal)) {
    return;
  }
  const uint64_t now = now_us();
  merger_.run(now);
  if (now < sweep_due_us_) return;
  sweep_due_us_ = now + kSpoolSweepUs;
  std::erase_if(begun_, [now](const Begun& one) { return now > one.until_us; });
  if (!journal.spools().may_have_full_chunk())
    merging_until_us_ = now + JournalTrimming::kPatienceUs;
  const bool is_pressed = journal.spools().bytes() > own_share(storage_.limits().spools) / 2;
  if (now >= thorough_due_us_ || is_pressed) {
    thorough_due_us_ = now + kSpoolThoroughSweepUs;
    sweep(true, now);
  } else if (journal.spools().may_have_full_chunk()) {
    sweep(false, now);
  }
}

bool SpoolService::awaits_merge() const {
  return paced_bytes_ != SIZE_MAX && storage_.journal().spools().bytes() > paced_bytes_ &&
         runtime_.values().repl_backlog_disk_size > 0 &&
         (now_us() < merging_until_us_ ||
          QUORIS_PLANTED("pacing: a stalled merge is waited for")) &&
         !QUORIS_PLANTED("pacing: writers outrun the merge");
}

void SpoolService::sweep(bool is_thorough, uint64_t now) {
  if (!runtime_.gate().allows(GateAction::maintain)) return;
  std::vector<PartitionIndex> led;
  for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
    if (runtime_.replication()->may_maintain(PartitionIndex{i})) led.push_back(PartitionIndex{i});
  }
  store::Spools& spools = storage_.journal().spools();
  const size_t before = spools.bytes();
  spools.sweep(led, is_thorough, runtime_.data_time_ms());
  const size_t bytes_max = limit();
  spools.set_limit(bytes_max);
  paced_bytes_ = bytes_max / 2;
  if (spools.bytes() < before) merging_until_us_ = now + JournalTrimming::kPatienceUs;
}

// The node also holds replicas of other primaries' spools.
size_t SpoolService::own_share(uint64_t bytes) const {
  return bytes / std::max<size_t>(1, runtime_.cluster()->map().replication_in_force);
}

// A failover stalls the merge for seconds. Meanwhile the spools may exceed their budget, until the
// node's hidden data takes as much memory as remains free.
size_t SpoolService::limit() const {
  const size_t usual = own_share(storage_.limits().spools);
  if (runtime_.values().memory_limit == 0 || usual > SIZE_MAX / kSpoolOverdraft) return usual;
  const uint64_t spare = net_growth(storage_.budget().available(), storage_.hidden_memory());
  return std::clamp(storage_.journal().spools().bytes() + own_share(spare / 2), usual,
                    usual * kSpoolOverdraft);
}

// --- requests -----------------------------------------------------------------------------------

std::string SpoolService::serve_read(std::span<const PartitionIndex> partitions,
                                     std::string_view word) {
  const std::optional<SpoolRead> read = decode_fields<SpoolRead>(word);
  store::Spools& spools = storage_.journal().spools();
  if (!read || exec_.sequenced() != nullptr || spools.generation() == 0) return {};
  if (const auto* const query = std::get_if<store::SpoolQuery>(&*read)) {
    const bool is_valid =
        query->generation == spools.generation() &&
        version_ms(query->watermark) < kWatermarkMsMax &&
        std::ranges::equal(query->cursors, partitions, {}, &store::SpoolCursor::partition);
    return is_valid ? encode_fields(spools.collect(*query, runtime_.data_time_ms())) : "";
  }
  const store::MergeState state = merger_.read_state();
  const store::MergedCut* const cut = state.find_cut(std::get<CutQuery>(*read).id);
  return cut != nullptr ? encode_fields(*cut) : "";
}

std::string SpoolService::serve_cut(PartitionIndex partition, std::string_view word) {
  const std::optional<CutOrder> order = decode_fields<CutOrder>(word);
  if (!order || order->id == 0 || storage_.journal().map_generation() == 0) return {};
  if (exec_.sequenced() == nullptr) {
    const auto begun = std::ranges::find(begun_, order->id, &Begun::cut);
    if (begun == begun_.end() || !begun->answers.contains(partition)) return {};
    return encode_fields(begun->answers.at(partition));
  }
  // An early run holds no locks.
  if (exec_.sequenced()->is_speculative()) return {};
  for (uint16_t i = 0; i < runtime_.partitions(); ++i) {
    storage_.outbox().emit({.db = runtime_.layout().records(PartitionIndex{i}),
                            .version = storage_.store().versions().next(runtime_.data_time_ms()),
                            .key = store::kSpoolCutKey,
                            .value = word});
  }
  return std::string(kCutOrdered);
}

// --- transactions -------------------------------------------------------------------------------

std::optional<CutOrder> SpoolService::cut_in(const store::Mutation& mutation) const {
  if (!store::is_cut(runtime_.layout(), mutation)) return std::nullopt;
  return decode_fields<CutOrder>(mutation.value);
}

void SpoolService::keep_run(size_t units, size_t mutations) {
  kept_.clear();
  if (storage_.journal().map_generation() == 0 || mutations == 0) return;
  for (size_t i = 0; i < units; ++i) keep(storage_.outbox().open_text().unit(i));
  // Markers come last, because the snapshots begin when the whole batch is applied.
  for (const store::Mutation& mutation : storage_.outbox().open_batch().first(mutations)) {
    if (mutation.db != runtime_.layout().records(PartitionIndex{0})) continue;
    if (const auto order = cut_in(mutation)) kept_.push_back({.entry = {.cut = order->id}});
  }
}

void SpoolService::keep(const store::TextUnit& unit) {
  if (storage_.journal().map_generation() == 0) return;
  kept_.push_back(
      {.entry = {.first_db = unit.first_db, .last_db = unit.last_db, .unportable = unit.unportable},
       .text = std::string(unit.text),
       .is_lost = unit.is_lost});
}

void SpoolService::commit_run() {
  for (Kept& kept : std::exchange(kept_, {})) {
    if (kept.is_lost) {
      storage_.journal().spools().drop(PartitionIndex{0}, false, runtime_.data_time_ms());
      continue;
    }
    kept.entry.text = kept.text;
    storage_.journal().spools().append(kept.entry, runtime_.data_time_ms());
    if (kept.entry.cut != 0) merger_.hurry();
  }
}

void SpoolService::on_applied(std::span<const store::Mutation> mutations) {
  if (storage_.journal().map_generation() == 0) return;
  for (const store::Mutation& mutation : mutations) {
    const std::optional<CutOrder> order = cut_in(mutation);
    if (!order || !order->begin) continue;
    auto begun = std::ranges::find(begun_, order->id, &Begun::cut);
    if (begun == begun_.end()) {
      if (begun_.size() == store::MergeHeader::kCutsMax) begun_.pop_front();
      begun =
          begun_.insert(begun_.end(), {.cut = order->id, .until_us = now_us() + kExportIdleUs / 2});
    }
    const PartitionIndex partition = runtime_.layout().partition_of(mutation.db);
    begun->answers[partition] = exec_.exports().serve(partition, *order->begin);
  }
}

}  // namespace quoris::server
