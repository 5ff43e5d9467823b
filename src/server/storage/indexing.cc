#include "server/storage/indexing.h"

#include <algorithm>
#include <limits>

#include "base/fault_point.h"
#include "base/units.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {
namespace {

using search::kStepsPerMs;

// Steps that miss the cache take up to twice their estimate, and a request may wait for two turns.
constexpr size_t kQuerySliceSteps = kStepsPerMs;
constexpr size_t kQueryStepsPerTurn = 2 * kStepsPerMs;
// A short query needs no more, so it does not wait behind long ones.
constexpr size_t kQuerySliceStepsMin = kStepsPerMs / 10;

// Background work looks at the clock after each round.
constexpr size_t kIndexingRoundSteps = kStepsPerMs / 4;
constexpr size_t kIndexingRoundsMax = 60;
constexpr uint64_t kIndexingPauseUs = 10;

bool has_tiny_search_slices() { return QUORIS_LIMIT("search: tiny slices", false, true); }

search::Work search_slice(size_t steps) {
  constexpr size_t kTinySteps = 200;
  return search::Work(has_tiny_search_slices() ? kTinySteps : steps);
}

// A limit of 0 stands for none.
int64_t room_below(uint64_t limit, uint64_t used) {
  constexpr uint64_t kUnlimited = std::numeric_limits<int64_t>::max();
  return static_cast<int64_t>(limit == 0 ? kUnlimited : std::min(limit, kUnlimited)) -
         static_cast<int64_t>(used);
}

}  // namespace

Indexing::Indexing(Runtime& runtime, Storage& storage)
    : runtime_(runtime),
      storage_(storage),
      engine_(storage.store(), runtime.cluster() != nullptr, *this, &runtime.edge()) {}

search::Work Indexing::begin_slice() const {
  const size_t left = kQueryStepsPerTurn - std::min(kQueryStepsPerTurn, query_steps_);
  return search_slice(std::clamp(left, kQuerySliceStepsMin, kQuerySliceSteps));
}

bool Indexing::is_turn_spent() const { return query_steps_ >= kQueryStepsPerTurn; }

void Indexing::end_turn() {
  query_steps_ = 0;
  if (!has_news_ && !storage_.store().has_needed(store::DataFormat::search)) [[likely]]
    return;
  if (storage_.is_loading()) return;
  search::Work slice(kStepsPerMs);
  engine_.follow_writes(slice);
  if (std::exchange(has_news_, false)) schedule_work();
}

void Indexing::on_second(uint64_t now_ns) {
  if (storage_.is_loading()) return;
  engine_.tick(static_cast<int64_t>(now_ns / kNsPerMs));
  schedule_work();
}

void Indexing::await_builds() {
  engine_.refresh();
  const search::EngineStatus status = engine_.status();
  is_starting_ = std::ranges::any_of(status.indexes, &search::IndexStatus::is_building);
}

bool Indexing::wants_turn() const {
  return query_steps_ > 0 || (has_news_ && !storage_.is_loading());
}

void Indexing::note_deferred(size_t steps) {
  has_news_ = true;
  if (charge_) charge_(steps * (kNsPerMs / kStepsPerMs));
}

// A full node is slightly above `maxmemory`, and must get its indexes back after a restart or
// SWAPDB. So builds have a margin.
int64_t Indexing::spare_memory() {
  const SettingValues& values = runtime_.values();
  const uint64_t counted = storage_.counted_memory();
  const uint64_t maxmemory = runtime_.gate().has(GateReason::following)
                                 ? storage_.budget().data_limit_with_margin()
                                 : values.maxmemory;
  if (maxmemory == 0) return room_below(values.memory_limit - values.memory_limit / 8, counted);
  const MemoryLimit& limit = storage_.memory_limit();
  if (limit.eviction_rule() && !limit.refuses_writes()) return room_below(maxmemory, 0);
  const uint64_t margin = is_starting_ ? storage_.limits().headroom / 2 : 0;
  return room_below(maxmemory + std::max(margin, maxmemory / 16), counted);
}

size_t Indexing::query_memory_max(size_t used) {
  const int64_t room = room_below(runtime_.values().memory_limit, storage_.used_memory());
  return std::min<size_t>(storage_.limits().cursors,
                          used + static_cast<size_t>(std::max<int64_t>(room, 0)) / 2);
}

void Indexing::schedule_work() {
  if (is_scheduled_ || !(is_starting_ || engine_.has_work())) return;
  is_scheduled_ = true;
  TimeShare::schedule(runtime_.env(), kIndexingPauseUs,
                      [this](const TimeShare& share) { work(share); });
}

void Indexing::work(const TimeShare& share) {
  is_scheduled_ = false;
  if (storage_.is_loading() || !runtime_.gate().allows(GateAction::run_requests)) return;
  Clock& clock = runtime_.env().clock;
  const uint64_t began_ns = clock.monotonic_ns();
  for (size_t round = 0; round < kIndexingRoundsMax; ++round) {
    search::Work slice = search_slice(kIndexingRoundSteps);
    engine_.work(slice);
    if (!slice.is_spent() || has_tiny_search_slices()) break;
    if (clock.monotonic_ns() - began_ns >= kNsPerMs && !share.is_left()) break;
  }
  if (storage_.over_memory_limit()) {
    runtime_.refresh_time();
    static_cast<void>(storage_.memory_limit().make_room());
    storage_.outbox().end_turn();
  }
  if (is_starting_) await_builds();
  schedule_work();
}

}  // namespace quoris::server
