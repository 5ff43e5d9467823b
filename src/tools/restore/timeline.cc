#include "tools/restore/timeline.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "cluster/data/replica/replica_store.h"
#include "store/flush_cause.h"
#include "store/link_marker_key.h"

namespace quoris::tools::restore {

namespace {

using store::Mutation;

// Returns the partition whose keys, transaction records or replica state the mutation changes.
std::optional<size_t> owner_of(const Mutation& mutation, const store::PartitionLayout& layout) {
  if (raw(layout.capacity()) == 0) return std::nullopt;
  if (layout.is_replicated(mutation.db)) return raw(layout.partition_of(mutation.db));
  if (mutation.db != data::state_db_of(raw(layout.capacity()))) return std::nullopt;
  const std::optional<uint64_t> partition = parse_uint64(mutation.key);
  return partition && *partition < raw(layout.capacity()) ? partition : std::nullopt;
}

bool is_split_mutation(const Mutation& mutation) { return store::is_split(mutation.kind); }

bool is_partial(const data::ReplicaState& state) {
  return state.completeness == data::Completeness::partial;
}

// Judges a member's change whose flushes have no recorded cause.
FlushPart::Kind infer_flush_kind(const FlushPart& part, std::span<const Mutation> batch,
                                 const store::PartitionLayout& layout) {
  using Kind = FlushPart::Kind;
  // Swaps flush databases in pairs.
  const auto flushes = std::ranges::count(batch, store::MutationKind::flush, &Mutation::kind);
  if (flushes % 2 == 1 || part.databases.size() == 1) return Kind::flush;
  const bool has_all = part.databases.size() == layout.databases();
  if (has_all && layout.databases() > 2) return Kind::flush;
  const bool has_writes = std::ranges::any_of(batch, [&](const Mutation& mutation) {
    return mutation.kind != store::MutationKind::flush && layout.holds_keys(mutation.db) &&
           mutation.key != store::kLinkMarkerKey;
  });
  const bool is_one_command = raw(layout.capacity()) > 1 && part.batch == BatchId{0};
  if (is_one_command && flushes == 2 && (has_writes || !has_all)) return Kind::swap;
  return has_writes ? Kind::ambiguous : Kind::likely_flush;
}

}  // namespace

bool Stops::excludes(const Mutation& mutation, uint64_t batch) const {
  if (batch < others) return false;
  if (is_split_mutation(mutation) && !partitions.empty()) return batch >= partitions.front();
  const store::PartitionLayout layout(static_cast<PartitionCapacity>(partitions.size()));
  const std::optional<size_t> owner = owner_of(mutation, layout);
  return !owner || batch >= partitions[*owner];
}

TimelineScanner::TimelineScanner(Bounds bounds, bool is_growable)
    : bounds_(std::move(bounds)),
      layout_(static_cast<PartitionCapacity>(bounds_.partitions.size())),
      states_(raw(layout_.capacity())),
      is_unsplit_(is_growable) {
  timeline_.stops.partitions.assign(raw(layout_.capacity()), Stops::kNever);
  timeline_.replicas.resize(raw(layout_.capacity()));
}

bool TimelineScanner::is_late(const Bound& bound, store::Version version) const {
  return version >= bound.version || clock_.time_of(version) > bound.time_ms;
}

void TimelineScanner::on_batch(std::span<const Mutation> batch, bool is_in_snapshot) {
  if (clock_.on_batch(batch)) {
    note_directory(batch, is_in_snapshot);
    if (raw(layout_.capacity()) == 0) {
      note_flush({.version = persistence::newest_version(batch)}, batch);
    } else {
      note_member(batch);
    }
  }
  ++batch_;
}

void TimelineScanner::note_member(std::span<const Mutation> batch) {
  if (is_unsplit_ && std::ranges::any_of(batch, is_split_mutation)) {
    fork();
    // The fork's state records are copies, and change no replica. At the start of the log the
    // mutation only marks a store that had split before.
    if (states_.has_states()) return states_.on_batch(batch);
  }
  const std::map<size_t, Touch> touches = find_touches(batch);
  states_.on_batch(batch);
  for (const auto& [partition, touch] : touches) note_partition(partition, touch, batch);
}

void TimelineScanner::fork() {
  is_unsplit_ = false;
  keep_state(0);
  for (size_t i = 1; i < timeline_.replicas.size(); ++i) {
    timeline_.replicas[i] = timeline_.replicas.front();
    if (QUORIS_PLANTED("restore: a stop before the split holds for partition 0 only")) continue;
    timeline_.stops.partitions[i] = timeline_.stops.partitions.front();
  }
}

void TimelineScanner::note_directory(std::span<const Mutation> batch, bool is_in_snapshot) {
  const store::Version version = persistence::newest_version(batch);
  timeline_.last_ms = std::max(timeline_.last_ms, clock_.time_of(version));
  if (timeline_.stops.others == Stops::kNever) {
    if (!is_late(bounds_.others, version)) return;
    timeline_.stops.others = batch_;
    timeline_.stops_in_snapshot = is_in_snapshot;
  }
  const uint16_t partitions = raw(layout_.capacity());
  const DbIndex db = batch.front().db;
  if (partitions > 0 && db == data::standalone_db_of(partitions)) timeline_.merges_later = true;
  // A starting member logs replica states by its wall clock, before it knows the cluster time.
  if (partitions > 0 && db == data::state_db_of(partitions)) return;
  const std::optional<int64_t> marked_ms = clock_.marked_ms();
  const int64_t tolerance_ms = partitions > 0 ? persistence::kClusterLeadMs : 0;
  if (marked_ms && bounds_.others.time_ms != Bound().time_ms &&
      *marked_ms <= bounds_.others.time_ms - tolerance_ms) {
    timeline_.is_clock_set_back = true;
  }
}

std::map<size_t, TimelineScanner::Touch> TimelineScanner::find_touches(
    std::span<const Mutation> batch) {
  std::map<size_t, Touch> touches;
  for (const Mutation& mutation : batch) {
    const std::optional<size_t> partition = owner_of(mutation, layout_);
    if (!partition) continue;
    Touch& touch = touches[*partition];
    const data::ReplicaState& state = states_.replica_states()[*partition];
    touch.before = state.position;
    touch.was_partial = is_partial(state);
    if (layout_.is_replicated(mutation.db)) {
      touch.data = std::max(touch.data.value_or(store::kNoVersion), mutation.version);
    } else {
      touch.has_state = true;
      keep_state(*partition);
    }
  }
  return touches;
}

void TimelineScanner::note_partition(size_t partition, const Touch& touch,
                                     std::span<const Mutation> batch) {
  const data::ReplicaState& state = states_.replica_states()[partition];
  const Bound& bound = bounds_.partitions[partition];
  Timeline::Replica& replica = timeline_.replicas[partition];
  uint64_t& stop = timeline_.stops.partitions[partition];
  const bool continues = touch.was_partial == is_partial(state) && state.passed(touch.before);
  const uint64_t count = state.position.count;
  // A resync logs old versions, so the time of its state record counts. A record that only repeats
  // the state, or enters an epoch, stops nothing.
  const bool changes = touch.data || !continues || count != touch.before.count;
  const store::Version version =
      touch.has_state ? persistence::newest_version(batch) : touch.data.value_or(store::kNoVersion);
  if (stop == Stops::kNever && changes && is_late(bound, version)) stop = batch_;
  if (!touch.data) return;
  if (stop != Stops::kNever) {
    for (const Mutation& mutation : batch) {
      const auto record = partition_record_in(mutation, layout_);
      if (record && record->prepared) replica.late_prepares.push_back(record->prepared->batch);
    }
  }
  const bool is_next_change = continues && !touch.was_partial && count == touch.before.count + 1;
  if (!is_next_change) return;
  const auto run = replica.late_changes.find(state.position.synced);
  if (run != replica.late_changes.end()) {
    if (run->second.last + 1 == count) run->second.last = count;
  } else if (is_late(bound, *touch.data)) {
    replica.late_changes[state.position.synced] = {.first = count, .last = count};
  }
  if (touch.has_state) return;  // a resync may flush the replica
  note_flush({.partition = static_cast<PartitionIndex>(partition),
              .position = state.position,
              .version = *touch.data,
              .is_whole = is_unsplit_},
             batch);
}

void TimelineScanner::note_flush(FlushPart part, std::span<const Mutation> batch) {
  using store::FlushCause;
  std::optional<FlushCause> cause;  // a transaction that flushes and swaps counts as a flush
  for (const Mutation& mutation : batch) {
    if (mutation.kind != store::MutationKind::flush || cause == FlushCause::command) continue;
    cause = store::flush_cause_of(mutation);
  }
  if (!cause) return;
  const bool is_member = raw(layout_.capacity()) > 0;
  for (const Mutation& mutation : batch) {
    if (mutation.kind == store::MutationKind::flush) {
      if (store::flush_cause_of(mutation) != cause) continue;
      if (part.databases.empty()) part.id = mutation.version;
      part.databases.insert(is_member ? layout_.number_of(mutation.db) : mutation.db);
    } else if (is_member) {
      if (const auto record = partition_record_in(mutation, layout_)) part.batch = record->applied;
    }
  }
  if (cause == FlushCause::swap) part.kind = FlushPart::Kind::swap;
  if (cause == FlushCause::unknown && is_member) part.kind = infer_flush_kind(part, batch, layout_);
  part.time_ms = clock_.time_of(part.version);
  timeline_.flushes.push_back(std::move(part));
}

void TimelineScanner::keep_state(size_t partition) {
  const data::ReplicaState& state = states_.replica_states()[partition];
  if (is_partial(state)) return;
  data::ReplicaState& kept = timeline_.replicas[partition].states[state.position.synced];
  if (kept.position <= state.position) kept = state;
}

Timeline TimelineScanner::finish() {
  for (size_t i = 0; i < timeline_.replicas.size(); ++i) {
    keep_state(i);
    timeline_.replicas[i].is_held = !is_partial(states_.replica_states()[i]);
  }
  if (is_unsplit_) fork();
  return std::move(timeline_);
}

}  // namespace quoris::tools::restore
