#include "cluster/data/partition.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/planted.h"
#include "cluster/data/slow_moves.h"
#include "cluster/data/watcher.h"

namespace quoris::data {

bool Partition::is_replica() const {
  return topology::contains(entry_.replicas, around_.self()) ||
         topology::contains(entry_.future, around_.self());
}

// --- epochs -------------------------------------------------------------------------------------

// Bounded: one for each process at most, and none whose lease has ended.
void Partition::remember_predecessor(Epoch next) {
  if (entry_.epoch == Epoch{0} && next == Epoch{1}) return;
  // After a gap it may be anybody.
  const bool has_gap = raw(next) > raw(entry_.epoch) + 1;
  const topology::Primary last = has_gap ? topology::Primary{} : entry_.primary;
  const uint64_t now_us = around_.now_us();
  std::erase_if(predecessors_, [&](const Predecessor& one) {
    return one.primary == last || one.replaced_us + times_.lease_us <= now_us;
  });
  predecessors_.push_back({.primary = last, .replaced_us = now_us});
}

void Partition::enter(const topology::Partition& entry, BootNumber boot) {
  if (entry.epoch <= entry_.epoch) return;
  remember_predecessor(entry.epoch);
  const std::unique_ptr<Leadership> last = std::move(leadership_);
  const bool is_next = raw(entry.epoch) == raw(entry_.epoch) + 1;
  entry_ = entry;
  is_primary_ = entry.primary.node == around_.self() && entry.primary.boot == boot;
  acknowledged_.reset();
  copy_.leave_stream(entry.epoch);
  const bool is_newer = entry.epoch > copy_.synced();
  if (!is_replica() && (is_newer || QUORIS_PLANTED("data: an old entry costs a copy"))) {
    copy_.drop();
  }
  if (is_open_) begin(is_next ? last.get() : nullptr);
  if (last == nullptr) return;
  if (last->contradicted() != nullptr && !is_primary_) copy_.doubt(*last->contradicted());
  last->end();
}

void Partition::open() {
  is_open_ = true;
  if (entry_.epoch != Epoch{0}) begin(nullptr);
}

void Partition::begin(Leadership* last) {
  if (is_primary_) {
    leadership_ =
        std::make_unique<Leadership>(around_, index_, copy_, entry_, predecessors_until_us());
    if (last != nullptr) leadership_->inherit(*last);
    leadership_->start();
  } else if (entry_.primary.node != around_.self()) {
    // Also from outside of R and N: an earlier primary says that it knows of the epoch.
    copy_.stand(entry_.primary.node);
  }
}

// Until when one that was replaced may answer by its lease.
uint64_t Partition::predecessors_until_us() {
  if (QUORIS_PLANTED("data: an earlier primary is not waited for")) return 0;
  uint64_t until = 0;
  std::erase_if(predecessors_, [&](const Predecessor& one) {
    const uint64_t ends = one.replaced_us + times_.lease_us;
    if (ends <= around_.now_us()) return true;
    if (one.primary.node != NodeNumber{0}) {
      if (one.primary.node == around_.self()) return true;
      const topology::Member* member = around_.map().find(one.primary.node);
      const bool is_gone = member == nullptr || member->boot != one.primary.boot ||
                           member->state == topology::MemberState::down;
      if (is_gone) return true;
    }
    until = std::max(until, ends);
    return false;
  });
  return until;
}

void Partition::on_restart(NodeNumber node) {
  copy_.giver().forget(node);
  if (leadership_ != nullptr) leadership_->on_restart(node);
}

void Partition::on_lost_place(NodeNumber from) {
  const bool is_behind = is_open_ && leadership_ == nullptr && from == entry_.primary.node;
  if (is_behind && is_replica()) copy_.lose_place(from);
}

// --- a turn -------------------------------------------------------------------------------------

bool Partition::is_at_rest() const {
  if (copy_.giver().is_giving()) return false;
  if (!is_replica()) return true;
  if (leadership_ != nullptr) return leadership_->is_at_rest();
  return copy_.is_in_line() && !copy_.is_in_doubt();
}

void Partition::tick() {
  if (!is_open_ || entry_.epoch == Epoch{0}) return;
  copy_.giver().tick();
  if (leadership_ != nullptr) {
    leadership_->tick();
  } else if (is_replica() && entry_.primary.node != around_.self()) {
    copy_.tick(entry_.primary.node);
  }
}

size_t Partition::work() {
  const Copy::Worked worked = copy_.work(entry_.primary.node);
  if (worked.has_come_into_line) on_in_line();
  return worked.looks;
}

void Partition::on_in_line() {
  around_.tell(LogTopic::repair, "partition {}: the copy here is in line at change {}, epoch {}",
               raw(index_), copy_.mark().place.count, raw(entry_.epoch));
  if (leadership_ != nullptr) leadership_->on_fetched();
  acknowledged_.reset();
}

void Partition::end_turn() {
  acknowledge();
  if (leadership_ != nullptr) leadership_->release();
}

void Partition::on_logged(uint64_t generation, uint64_t count, bool is_mark) {
  copy_.on_logged(generation, count, is_mark);
  if (Watcher::installed == nullptr) [[likely]] {
    return;
  }
  if (const std::optional<uint64_t> logged = copy_.acknowledged()) {
    Watcher::installed->on_logged(index_, around_.self(),
                                  {.synced = entry_.epoch, .count = *logged});
  }
}

void Partition::acknowledge() {
  const std::optional<uint64_t> count = copy_.acknowledged();
  if (!count || (acknowledged_ && *count <= *acknowledged_)) return;
  acknowledged_ = count;
  around_.tell(LogTopic::replication, "partition {}: the log here has all up to change {}",
               raw(index_), *count);
  if (leadership_ != nullptr) {
    leadership_->on_acknowledged(around_.self(), *count);
  } else {
    around_.peers().send(
        entry_.primary.node,
        Acknowledged{.where = {.partition = index_, .epoch = entry_.epoch}, .count = *count});
  }
}

void Partition::on_own_change(const Bytes& batch) {
  QUORIS_ASSERT(is_led_here());
  leadership_->runner().on_change(batch);
}

// --- messages -----------------------------------------------------------------------------------

template <>
void Partition::on(NodeNumber from, Change& message) {
  if (leadership_ != nullptr || from != entry_.primary.node) return;
  // It resyncs with the next tick, and acknowledges that before it falls behind again.
  const bool falls_behind = is_slow_move(entry_) && acknowledged_ && copy_.is_in_line() &&
                            topology::contains(entry_.future, around_.self());
  if (falls_behind) return copy_.leave_stream(entry_.epoch);
  copy_.on_change(std::move(message), from);
}

template <>
void Partition::on(NodeNumber from, ChangeWithResults& message) {
  on<Change>(from, message);
}

template <>
void Partition::on(NodeNumber /*from*/, ResyncResults& message) {
  copy_.on_results(std::move(message));
}

template <>
void Partition::on(NodeNumber from, Acknowledged& message) {
  if (leadership_ == nullptr) return;
  copy_.giver().note_in_line(from);
  leadership_->on_acknowledged(from, message.count);
}

template <>
void Partition::on(NodeNumber from, Standing& message) {
  if (leadership_ == nullptr || !is_valid(message.mark)) return;
  const bool had = !predecessors_.empty();
  std::erase_if(predecessors_, [&](const Predecessor& one) { return one.primary.node == from; });
  if (had && predecessors_until_us() == 0) leadership_->on_predecessors_gone();
  leadership_->on_standing(from, message);
}

template <>
void Partition::on(NodeNumber from, Fetch& message) {
  if (from != entry_.primary.node || !is_valid(message.mark)) return;
  const bool has_it = copy_.mark().place == message.of && copy_.mark().state != CopyState::partial;
  if (has_it) {
    copy_.giver().give(from, message.request, message.mark, message.keys);
  } else {
    copy_.stand(from);
  }
}

template <>
void Partition::on(NodeNumber /*from*/, TailChange& message) {
  copy_.on_tail(message);
}

template <>
void Partition::on(NodeNumber from, Leaves& message) {
  copy_.on_leaves(message, from, entry_.primary.node);
}

template <>
void Partition::on(NodeNumber from, Differing& message) {
  copy_.giver().on_differing(from, message);
}

template <>
void Partition::on(NodeNumber /*from*/, Values& message) {
  copy_.on_values(message, entry_.primary.node);
}

template <>
void Partition::on(NodeNumber /*from*/, InLine& message) {
  if (!is_valid(message.mark)) return;
  if (copy_.on_in_line(message, entry_.primary.node)) on_in_line();
}

template <>
void Partition::on(NodeNumber /*from*/, WalkRemovals& message) {
  copy_.on_removals(message);
}

template <>
void Partition::on(NodeNumber from, Digest& message) {
  if (leadership_ == nullptr && from == entry_.primary.node) copy_.on_digest(message, from);
}

template <>
void Partition::on(NodeNumber from, Contents& message) {
  if (leadership_ != nullptr) {
    leadership_->on_contents(from, message);
  } else if (from == entry_.primary.node) {
    copy_.on_contents(message, from);
  }
}

template <>
void Partition::on(NodeNumber from, Offer& message) {
  if (leadership_ == nullptr) return;
  const Request hint{.where = message.where,
                     .id = message.stamp,
                     .attempt = message.attempt,
                     .content = std::move(message.batch)};
  leadership_->queue().admit(from, hint, true);
}

template <>
void Partition::on(NodeNumber from, CopyQuestion& message) {
  const std::optional<uint64_t> safe = copy_.acknowledged();
  const bool is_in_line = safe || QUORIS_PLANTED("data: a copy out of line answers reads");
  const bool is_logged = safe.value_or(0) >= copy_.mark().place.count ||
                         QUORIS_PLANTED("data: a copy answers what its log lacks");
  if (!is_replica() || !is_in_line || !is_logged) return;
  // Values may be large, and are asked for again.
  if (from != around_.self() && !around_.peers().has_room(from)) return;
  CopyAnswer answer{.where = message.where,
                    .id = message.id,
                    .place = copy_.mark().place,
                    .version = raw(around_.copies().version_of(index_, message.key)),
                    .reply = {}};
  if (!around_.executor().read(index_, message.content, answer.reply)) return;
  around_.answer_for_copy(from, std::move(answer));
}

bool Partition::is_current(Epoch epoch) const {
  return epoch == entry_.epoch ||
         (epoch < entry_.epoch && QUORIS_PLANTED("data: a message of an older epoch counts"));
}

void Partition::on_request(NodeNumber from, const Request& request) {
  if (leadership_ == nullptr || !is_current(request.where.epoch)) {
    return around_.refuse(from, request);
  }
  leadership_->queue().admit(from, request);
}

void Partition::on_item(NodeNumber from, Item& item) {
  std::visit(
      [&]<class Message>(Message& message) {
        constexpr bool kGoesElsewhere =
            std::is_base_of_v<Request, Message> || std::is_same_v<Message, CopyAnswer>;
        if constexpr (!kGoesElsewhere && requires { message.where; }) {
          if (is_current(message.where.epoch)) on(from, message);
        }
      },
      item);
}

}  // namespace quoris::data
