#include "cluster/data/coordinator/order_table.h"

#include "base/planted.h"

namespace quoris::data {

namespace {

template <class... Kinds>
constexpr uint32_t set_of(Kinds... kinds) {
  return (0U | ... | (1U << raw(kinds)));
}

constexpr uint32_t kToPartitions = set_of(Work::request, Work::script);
constexpr uint32_t kRequests = kToPartitions | set_of(Work::transaction);
constexpr uint32_t kReads = set_of(Work::split_read, Work::batched_read);
constexpr uint32_t kCommands = kReads | set_of(Work::plan);
constexpr uint32_t kAll = kRequests | kCommands | set_of(Work::message);

// The kinds of earlier work that one kind waits for.
struct Row {
  Work kind;
  uint32_t by_default;
  uint32_t if_strict;
};

// Besides its row, work waits for held work of its own kind, for writes of a lower rank, and for
// held requests in its slot. A strict request or a fence also waits for requests in other lanes.
// Work that waits for transactions also waits for fences outside its lane.
constexpr auto kTable = std::to_array<Row>({
    {Work::request, set_of(Work::transaction), set_of(Work::transaction, Work::message)},
    {Work::script, set_of(Work::transaction, Work::message),
     set_of(Work::transaction, Work::message)},
    {Work::transaction, kToPartitions | set_of(Work::message),
     kToPartitions | set_of(Work::message)},
    {Work::message, set_of(Work::transaction), kRequests},
    {Work::plan, kCommands, kCommands},
    {Work::split_read, set_of(Work::plan, Work::batched_read), kAll},
    {Work::batched_read, kAll & ~set_of(Work::batched_read), kAll},
    {Work::command, kCommands, kCommands},
    {Work::local_command, kCommands | set_of(Work::transaction, Work::message), kAll},
    {Work::local_data, kAll, kAll},
    {Work::local_read, kCommands | set_of(Work::transaction, Work::script), kAll},
    {Work::publish, kCommands | set_of(Work::transaction, Work::message), kAll},
    {Work::hint, set_of(Work::transaction), kAll},
});

constexpr bool has_row_for_each_kind() {
  for (size_t i = 0; i < kTable.size(); ++i) {
    if (raw(kTable[i].kind) != i) return false;
  }
  return kTable.back().kind == Work::hint;
}

static_assert(has_row_for_each_kind());

// Returns the kinds that the planted bugs take out of the work's row.
uint32_t planted_omissions(const OrderedWork& work) {
  if (work.kind == Work::transaction) {
    return QUORIS_PLANTED("transactions: a transaction overtakes its connection's commands")
               ? kToPartitions
               : 0;
  }
  if (work.is_for_partition() &&
      QUORIS_PLANTED("transactions: a command overtakes its connection's transaction")) {
    return set_of(Work::transaction);
  }
  if (work.kind == Work::command && QUORIS_PLANTED("server: a write overtakes a batched read")) {
    return kReads;
  }
  return 0;
}

// Consecutive writes of one key compare by their lowest rank, as MULTI blocks do.
WriteRank rank_of_group(const Order& order) {
  if (order.group_rank != WriteRank::none) return order.group_rank;
  return order.own_rank != WriteRank::none ? order.own_rank : order.rank;
}

}  // namespace

void OpenWork::Spread::add(const OrderedWork& work, bool is_held) {
  const bool is_in_lane = !is_held && work.is_for_partition() && is_ahead_in_lane_of(work);
  lane_ = is_in_lane ? int32_t{raw(work.partition)} : kSeveral;
}

void OpenWork::add(const OrderedWork& work, bool is_held) {
  kinds_ |= set_of(work.kind);
  if (!work.is_for_partition()) {
    if (is_held) held_kinds_ |= set_of(work.kind);
    return;
  }
  has_voted_read_ = has_voted_read_ || work.order.is_voted;
  by_rank_[raw(work.order.rank)].add(work, is_held);
  if (work.order.lower_rank != WriteRank::none &&
      !QUORIS_PLANTED("order: a MULTI has only its highest rank")) {
    by_lower_rank_[raw(work.order.lower_rank)].add(work, is_held);
  }
  if (work.order.own_rank != WriteRank::none &&
      !QUORIS_PLANTED("order: a write has only its inherited rank")) {
    by_own_rank_[raw(work.order.own_rank)].add(work, is_held);
  }
  if (!has(Work::plan)) requests_.add(work, is_held);
  if (work.order.is_fence) fences_.add(work, is_held);
  // A transaction holds all later requests anyway.
  if (!is_held || has(Work::transaction)) return;
  if (held_ == nullptr) held_ = std::make_unique<HeldRequests>();
  held_->partitions.set(raw(work.partition));
  if (work.order.slot && !has_voted_read_) {
    held_->slots.set(raw(*work.order.slot));
  } else {
    held_->whole_partitions.set(raw(work.partition));
  }
}

bool OpenWork::has(Work kind) const { return (kinds_ & set_of(kind)) != 0; }

bool OpenWork::is_slot_held(const OrderedWork& work) const {
  constexpr uint32_t kInPartition = kToPartitions | set_of(Work::local_read, Work::hint);
  if (held_ == nullptr || (set_of(work.kind) & kInPartition) == 0) return false;
  if (QUORIS_PLANTED("order: a request overtakes a held write in its slot")) return false;
  if (!work.order.slot) return held_->partitions.test(raw(work.partition));
  return held_->slots.test(raw(*work.order.slot)) ||
         held_->whole_partitions.test(raw(work.partition));
}

bool OpenWork::awaits_lower_rank(const OrderedWork& work) const {
  const WriteRank rank = work.order.rank;
  if ((rank == WriteRank::remove && QUORIS_PLANTED("order: a delete overtakes a write")) ||
      (rank == WriteRank::push && QUORIS_PLANTED("order: a push overtakes a write")) ||
      (rank == WriteRank::message && QUORIS_PLANTED("order: a message overtakes a write"))) {
    return false;
  }
  for (size_t lower = raw(WriteRank::plain); lower < raw(rank); ++lower) {
    if (!by_rank_[lower].is_ahead_in_lane_of(work)) return true;
    if (!by_own_rank_[lower].is_ahead_in_lane_of(work) && lower < raw(rank_of_group(work.order))) {
      return true;
    }
    // MULTI blocks compare lowest with lowest, so that blocks of one shape can overlap.
    if (lower < raw(work.order.lowest_rank()) && !by_lower_rank_[lower].is_ahead_in_lane_of(work)) {
      return true;
    }
  }
  return false;
}

bool OpenWork::awaits_other_lanes(const OrderedWork& work) const {
  const bool follows_all =
      (work.order.is_strict &&
       !QUORIS_PLANTED("order: a strict request overtakes another partition's")) ||
      (work.order.is_fence && !QUORIS_PLANTED("order: a returned script overtakes other lanes"));
  return follows_all && work.is_for_partition() && !requests_.is_ahead_in_lane_of(work);
}

bool OpenWork::may_start(const OrderedWork& work) const {
  if (kinds_ == 0) return true;
  const Row& row = kTable[raw(work.kind)];
  const bool is_strict = work.order.is_strict;
  const uint32_t awaited = (is_strict ? row.if_strict : row.by_default) & ~planted_omissions(work);
  if ((kinds_ & awaited) != 0 || (held_kinds_ & set_of(work.kind)) != 0) return false;
  if (awaits_other_lanes(work)) return false;
  if (!fences_.is_ahead_in_lane_of(work) && (awaited & set_of(Work::transaction)) != 0 &&
      !QUORIS_PLANTED("order: other lanes overtake a returned script")) {
    return false;
  }
  // A read whose vote ends with its epoch must run again, which it can't behind a later write.
  if (has_voted_read_ && work.is_for_partition() && work.order.rank != WriteRank::none)
    return false;
  return !awaits_lower_rank(work) && !is_slot_held(work);
}

}  // namespace quoris::data
