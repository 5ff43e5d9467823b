// ReplyQueue: replies of one session that can't leave yet, in their order.
//
// Its parts are texts, which were written already, and slots, which are places for replies that
// come later. A part leaves when everything before it has left, when it is filled, and when the log
// has acknowledged what it tells of.
// Short replies are copied out of their chain, so that a part costs its own size and what its bytes
// take, but never a chunk of 16 KiB. Queues are reused by the thread: sessions that open some slots
// in each turn cost no allocation for them.
//
// Invariant: parts are numbered without gaps, so filling a slot needs no search.
// Limits: is_full() says when a session has to stop; the queue itself takes everything.
// Pure: it knows neither session nor log.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_chain.h"
#include "persistence/log_position.h"
#include "server/connection/awaiting_replies.h"

namespace quoris::server {

class ReplyQueue {
 public:
  using Position = persistence::LogPosition;

  // Slots that a session may have open. It bounds what one connection executes elsewhere to this
  // many commands in the time that an answer takes: 3072 in an fsync of 5 ms are 600,000 writes in
  // a second. It costs up to 192 KiB of parts for such a session, and is less than a lone client's
  // share of the overload window.
  static constexpr size_t kOpenSlotsMax = 3072;

  // Memory of replies that may wait behind an open slot. More lets a connection go on longer with
  // large replies; what one turn adds comes on top.
  static constexpr size_t kMemoryMax = 1024UL * 1024;

  // Bytes of unanswered commands at which a session stops. More lets one connection write large
  // values faster over a long round trip, and takes more memory while other nodes are slow.
  static constexpr size_t kChargedMax = 8UL * 1024 * 1024;
  // Smaller commands need no charge: the number of slots and the overload window bound them.
  static constexpr size_t kChargedMin = 8UL * 1024;

  // Queues that a thread keeps for reuse, and the parts that a kept one has room for, at most. They
  // hold kPooledMax * kPooledParts * sizeof(Part), 1 MiB, after a burst.
  static constexpr size_t kPooledMax = 128;
  static constexpr size_t kPooledParts = 128;

  struct GiveBack {
    void operator()(ReplyQueue* queue) const noexcept;
  };

  using Ptr = std::unique_ptr<ReplyQueue, GiveBack>;

  // An empty queue whose first part gets the number `first`.
  [[nodiscard]] static Ptr make(uint64_t first);

  // Adds replies that wait until the log has acknowledged `awaits`; `awaiting` says which of them
  // do, the others only keep their place. Returns the number of their part.
  uint64_t add_text(ByteChain&& bytes, Position awaits, AwaitingReplies&& awaiting = {});

  // Adds an open slot and returns its number. What a muted one is filled with is dropped.
  uint64_t add_slot(bool is_muted);

  // The command of the last part takes `bytes` elsewhere, if that part is an open slot.
  void charge_last(size_t bytes);

  // REQUIRES: the slot is open.
  void fill(uint64_t slot, ByteChain&& bytes);
  void fill(uint64_t slot, std::string_view bytes);

  // The same, but the slot stays open; retract() takes back what was put. REQUIRES: it is open.
  void put(uint64_t slot, ByteChain&& bytes);
  ByteChain retract(uint64_t slot);

  // What is put into the slot may leave before the slot is filled. REQUIRES: it is open.
  void release_early(uint64_t slot) { at(slot).is_early = true; }

  // Makes the slot count as this many, because it has the replies of so many commands.
  // REQUIRES: it is open.
  void set_commands(uint64_t slot, uint32_t commands);

  // The connection is to end behind what was put into the slot, which stays open. Returns false if
  // the slot is muted, so that the client would notice nothing. REQUIRES: it is open.
  [[nodiscard]] bool cut(uint64_t slot);

  // The part leaves no earlier than the log has acknowledged `position`. REQUIRES: it is here.
  void await_log(uint64_t number, Position position);

  // Puts more bytes behind those of a text. REQUIRES: it is here.
  void extend(uint64_t text, ByteChain&& bytes);

  // The turn has ended at `end` of the log: what waits for Durability::kThisTurn waits for that.
  void end_turn(Position end);

  // Moves what may leave to the end of `out`.
  void take_ready(Position acknowledged, ByteChain& out);

  // The same, and what still waits for the log leaves as well: with `error` in place of each reply
  // that does. Returns how many these are.
  size_t take_uncertain(Position acknowledged, std::string_view error, ByteChain& out);

  // Frees the bytes of all parts, for a session that will send nothing more. The slots stay.
  void discard_replies();

  [[nodiscard]] bool empty() const { return head_ == parts_.size(); }

  // The first part is filled: it waits for nothing but the log, if at all.
  [[nodiscard]] bool is_front_filled() const { return !empty() && !parts_[head_].is_open; }

  // The first part may leave.
  [[nodiscard]] bool is_ready(Position acknowledged) const {
    return is_front_filled() && parts_[head_].awaits <= acknowledged;
  }

  // All has left that is to leave before the connection ends.
  [[nodiscard]] bool is_cut() const { return !empty() && parts_[head_].is_cut; }

  [[nodiscard]] size_t open_slots() const { return open_slots_; }

  // Bytes of memory that the replies take, with their parts.
  [[nodiscard]] size_t memory() const { return memory_; }

  // The session has to wait until some slots are filled. Replies that wait for the log alone are
  // bounded by client-output-buffer-limit instead.
  [[nodiscard]] bool is_full() const {
    return open_slots_ >= kOpenSlotsMax || charged_ >= kChargedMax ||
           (open_slots_ > 0 && memory_ > kMemoryMax);
  }

  // The number that the next part will get.
  [[nodiscard]] uint64_t end() const { return first_ + parts_.size(); }

  // Links queues that lie in the pool (base/free_list.h).
  ReplyQueue* next_free = nullptr;
  static void destroy(ReplyQueue* queue) noexcept;

 private:
  struct Part {
    Position awaits{0};
    std::string bytes;                          // all of them, if they are short
    std::unique_ptr<ByteChain> chain;           // all of them otherwise
    std::unique_ptr<AwaitingReplies> awaiting;  // null: none, or the one of a slot
    uint32_t charged = 0;
    uint16_t commands = 1;
    bool is_slot : 1 = false;
    bool is_open : 1 = false;  // a slot that was not filled
    bool is_muted : 1 = false;
    bool is_cut : 1 = false;  // a slot that will not be filled
    bool is_early : 1 = false;

    void append(ByteChain&& more);
    [[nodiscard]] size_t memory() const;
  };

  ReplyQueue() = default;

  [[nodiscard]] Part& at(uint64_t number);
  uint64_t add(Part&& part);
  void append(Part& part, ByteChain&& bytes);
  // Marks the slot as filled. REQUIRES: it is open.
  [[nodiscard]] Part& close(uint64_t slot);
  // Moves the bytes to `out`, and frees all memory of the part.
  void take(Part& part, ByteChain& out);
  void forget_left();

  std::vector<Part> parts_;  // the first `head_` of them have left
  size_t head_ = 0;
  uint64_t first_ = 0;       // number of parts_[0]
  uint64_t unresolved_ = 0;  // no part before this number waits for Durability::kThisTurn
  size_t open_slots_ = 0;
  size_t memory_ = 0;
  size_t charged_ = 0;  // to the open slots
};

}  // namespace quoris::server
