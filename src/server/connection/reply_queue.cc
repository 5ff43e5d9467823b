#include "server/connection/reply_queue.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/free_list.h"
#include "server/storage/durability.h"

namespace quoris::server {
namespace {

// Up to this size the bytes of a part are copied. A chain that is kept fills more than a quarter of
// the memory that it holds.
constexpr size_t kCopiedMax = ByteChain::kChunkSize / 4;

}  // namespace

// --- one part -----------------------------------------------------------------------------------

void ReplyQueue::Part::append(ByteChain&& more) {
  if (!chain && bytes.size() + more.size() <= kCopiedMax) {
    more.copy_to(bytes);
    more.clear();
    return;
  }
  if (!chain) {
    chain = std::make_unique<ByteChain>();
    chain->append(std::exchange(bytes, {}));
  }
  chain->splice(std::move(more));
}

size_t ReplyQueue::Part::memory() const {
  return sizeof(Part) + bytes.capacity() + (chain ? chain->memory() : 0);
}

// --- the pool -----------------------------------------------------------------------------------

ReplyQueue::Ptr ReplyQueue::make(uint64_t first) {
  ReplyQueue* queue = FreeList<ReplyQueue, kPooledMax>::take();
  if (queue == nullptr) queue = new ReplyQueue();
  queue->first_ = first;
  queue->unresolved_ = first;
  return Ptr(queue);
}

void ReplyQueue::destroy(ReplyQueue* queue) noexcept { delete queue; }

void ReplyQueue::GiveBack::operator()(ReplyQueue* queue) const noexcept {
  if (queue->parts_.capacity() > kPooledParts) return destroy(queue);
  queue->parts_.clear();
  queue->head_ = 0;
  queue->open_slots_ = 0;
  queue->memory_ = 0;
  queue->charged_ = 0;
  FreeList<ReplyQueue, kPooledMax>::put(queue);
}

// --- the queue ----------------------------------------------------------------------------------

ReplyQueue::Part& ReplyQueue::at(uint64_t number) {
  QUORIS_ASSERT(number >= first_ + head_);
  QUORIS_ASSERT(number < end());
  return parts_[number - first_];
}

uint64_t ReplyQueue::add(Part&& part) {
  memory_ += part.memory();
  parts_.push_back(std::move(part));
  return end() - 1;
}

void ReplyQueue::append(Part& part, ByteChain&& bytes) {
  memory_ -= part.memory();
  part.append(std::move(bytes));
  memory_ += part.memory();
}

uint64_t ReplyQueue::add_text(ByteChain&& bytes, Position awaits, AwaitingReplies&& awaiting) {
  Part part;
  part.awaits = awaits;
  if (!awaiting.empty()) {
    part.awaiting = std::make_unique<AwaitingReplies>(std::exchange(awaiting, {}));
  }
  part.append(std::move(bytes));
  return add(std::move(part));
}

uint64_t ReplyQueue::add_slot(bool is_muted) {
  ++open_slots_;
  Part& part = parts_.emplace_back();
  part.is_slot = true;
  part.is_open = true;
  part.is_muted = is_muted;
  memory_ += part.memory();
  return end() - 1;
}

void ReplyQueue::charge_last(size_t bytes) {
  if (empty() || !parts_.back().is_open || parts_.back().charged != 0) return;
  parts_.back().charged = static_cast<uint32_t>(std::min(bytes, kChargedMax));
  charged_ += parts_.back().charged;
}

ReplyQueue::Part& ReplyQueue::close(uint64_t slot) {
  Part& part = at(slot);
  QUORIS_ASSERT(part.is_open);
  part.is_open = false;
  open_slots_ -= part.commands;
  charged_ -= std::exchange(part.charged, 0);
  return part;
}

void ReplyQueue::fill(uint64_t slot, ByteChain&& bytes) {
  Part& part = close(slot);
  if (!part.is_muted && !bytes.empty()) append(part, std::move(bytes));
}

void ReplyQueue::fill(uint64_t slot, std::string_view bytes) {
  Part& part = close(slot);
  if (part.is_muted || bytes.empty()) return;
  if (part.chain || part.bytes.size() + bytes.size() > kCopiedMax) {
    ByteChain rest;
    rest.append(bytes);
    return append(part, std::move(rest));
  }
  memory_ -= part.memory();
  part.bytes += bytes;
  memory_ += part.memory();
}

void ReplyQueue::put(uint64_t slot, ByteChain&& bytes) {
  Part& part = at(slot);
  QUORIS_ASSERT(part.is_open);
  if (!part.is_muted) append(part, std::move(bytes));
}

ByteChain ReplyQueue::retract(uint64_t slot) {
  Part& part = at(slot);
  QUORIS_ASSERT(part.is_open);
  memory_ -= part.memory();
  ByteChain bytes = part.chain ? std::move(*part.chain) : ByteChain();
  if (!part.bytes.empty()) bytes.append(part.bytes);
  part.bytes.clear();
  part.chain.reset();
  memory_ += part.memory();
  return bytes;
}

void ReplyQueue::set_commands(uint64_t slot, uint32_t commands) {
  Part& part = at(slot);
  QUORIS_ASSERT(part.is_open);
  QUORIS_ASSERT(commands <= kOpenSlotsMax);
  open_slots_ = open_slots_ - part.commands + commands;
  part.commands = static_cast<uint16_t>(commands);
}

bool ReplyQueue::cut(uint64_t slot) {
  Part& part = at(slot);
  QUORIS_ASSERT(part.is_open);
  part.is_cut = !part.is_muted;
  return part.is_cut;
}

void ReplyQueue::await_log(uint64_t number, Position position) {
  Part& part = at(number);
  part.awaits = std::max(part.awaits, position);
  unresolved_ = std::min(unresolved_, number);
}

void ReplyQueue::extend(uint64_t text, ByteChain&& bytes) { append(at(text), std::move(bytes)); }

void ReplyQueue::end_turn(Position end) {
  for (size_t index = std::max<size_t>(unresolved_ - first_, head_); index < parts_.size();
       ++index) {
    if (parts_[index].awaits == Durability::kThisTurn) parts_[index].awaits = end;
  }
  unresolved_ = this->end();
}

void ReplyQueue::take(Part& part, ByteChain& out) {
  if (part.chain) {
    out.splice(std::move(*part.chain));
  } else {
    out.append(part.bytes);
  }
  std::destroy_at(&part);
  std::construct_at(&part);
}

void ReplyQueue::take_ready(Position acknowledged, ByteChain& out) {
  while (is_ready(acknowledged)) {
    Part& part = parts_[head_++];
    memory_ -= part.memory();
    take(part, out);
  }
  if (is_cut() || (!empty() && parts_[head_].is_open && parts_[head_].is_early)) [[unlikely]]
    out.splice(retract(first_ + head_));
  forget_left();
}

size_t ReplyQueue::take_uncertain(Position acknowledged, std::string_view error, ByteChain& out) {
  size_t replies = 0;
  for (take_ready(acknowledged, out); is_front_filled(); take_ready(acknowledged, out)) {
    Part& part = parts_[head_++];
    memory_ -= part.memory();
    const bool is_slot = part.is_slot;
    AwaitingReplies awaiting;
    if (part.awaiting) awaiting = std::move(*part.awaiting);
    ByteChain bytes;
    take(part, bytes);
    if (is_slot && !bytes.empty()) awaiting.note(0, bytes.size());
    out.splice(awaiting.replaced(bytes, error));
    replies += awaiting.size();
  }
  return replies;
}

void ReplyQueue::discard_replies() {
  for (Part& part : parts_) {
    memory_ -= part.memory();
    std::string().swap(part.bytes);
    part.chain.reset();
    memory_ += part.memory();
  }
}

// Parts that have left are removed when they are at least half of all: each is moved once at most
// for each that leaves.
void ReplyQueue::forget_left() {
  if (head_ == 0 || head_ * 2 < parts_.size()) return;
  parts_.erase(parts_.begin(), parts_.begin() + static_cast<ptrdiff_t>(head_));
  first_ += head_;
  head_ = 0;
}

}  // namespace quoris::server
