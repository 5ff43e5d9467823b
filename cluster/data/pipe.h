// Pipe: the way from this process to another one and back, by which each item arrives once and in
// order while both live, whatever becomes of the links between them.
//
// Items are cut into numbered parts and kept until the other side says that it has handled them. A
// link that comes up begins again behind the last part that was acknowledged. What was sent to a
// process that ended is dropped with it (restart()).
//
// While the other side is away or slow changes of data would fill the memory. At the limit all of
// them are dropped, and ChangesDropped tells the receiver, who then asks to be brought into line.
// Requests and answers stay: is_full() tells their senders to refuse.
//
// Pure. docs/protocol.md, "Fence" 4.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/data/messages.h"

namespace quoris::data {

// An encoded item, shared by the pipes that carry it and by who remembers it.
using Bytes = std::shared_ptr<const std::string>;

class Pipe {
 public:
  // Of a frame's parts. A larger item is cut: what waits behind it is held up for its time only.
  static constexpr size_t kFrameBytes = size_t{256} << 10;
  // What may wait for the other side before changes are dropped.
  static constexpr size_t kWaitingMax = size_t{64} << 20;

  explicit Pipe(size_t waiting_max = kWaitingMax) : waiting_max_(waiting_max) {}

  void set_waiting_max(size_t bytes) { waiting_max_ = bytes; }

  // --- out ------------------------------------------------------------------------------------
  // May be dropped if the other side falls behind: a change, which a copy can ask for again.
  void add_change(const Bytes& item) { add(item, true); }

  void add(const Bytes& item) { add(item, false); }

  // Returns the position of the item that was added last: the number of its last part.
  [[nodiscard]] uint64_t last_added() const { return acknowledged_ + parts_.size(); }

  // The item at this position is not sent from now on. Returns true if it has never left whole.
  bool withdraw(uint64_t position);

  // No item behind this position has left for the process before the last restart().
  [[nodiscard]] uint64_t last_sent_before_restart() const { return left_before_restart_; }

  // Fills `first`, `parts` and `acknowledged`. False: nothing is to be said.
  [[nodiscard]] bool next(Frame& frame);

  [[nodiscard]] bool has_more() const { return sent_ < parts_.size() || needs_ack_; }

  // next() gave it, and it surely did not go out.
  void take_back(const Frame& frame);

  // All that is not acknowledged goes once more.
  void resend() { sent_ = 0; }

  // The other side has handled all that there was.
  [[nodiscard]] bool is_idle() const { return parts_.empty(); }

  [[nodiscard]] bool is_full() const { return waiting_ > waiting_max_; }

  [[nodiscard]] size_t waiting_bytes() const { return waiting_; }

  // Of changes alone, with what each costs beside its bytes.
  [[nodiscard]] size_t change_bytes() const { return changes_; }

  // The same with changes that were dropped and that the other side doesn't know of yet.
  [[nodiscard]] size_t untaken_bytes() const { return changes_ + lost_; }

  // What was added since the last call begins to age. Once a turn.
  void note_time(uint64_t now_us);

  // How long ago the oldest of what waits was added.
  [[nodiscard]] uint64_t age_us(uint64_t now_us) const {
    return ages_.empty() ? 0 : now_us - ages_.front().since_us;
  }

  // With what each part costs beside its bytes.
  [[nodiscard]] size_t memory() const { return waiting_ + parts_.size() * kPartOverhead; }

  // --- in -------------------------------------------------------------------------------------
  // Hands on each item that was not handled yet. False: the frame makes no sense.
  [[nodiscard]] bool receive(const Frame& frame,
                             const std::function<bool(std::string_view)>& handle);

  // Some parts of a large item have come, and the others are on their way.
  [[nodiscard]] bool has_begun_item() const { return !item_.empty(); }

  // Marks the items up to this position as withdrawn by their sender. Returns the position of the
  // last item that was handed on, for which it is too late. May be called from within receive().
  uint64_t refuse_until(uint64_t position) {
    refused_until_ = std::max(refused_until_, position);
    return received_;
  }

  // The item that receive() is handing on has been withdrawn.
  [[nodiscard]] bool is_refusing() const { return received_ <= refused_until_; }

  // The other side has become another process.
  void restart();

 private:
  static constexpr size_t kPartOverhead = 128;

  struct Part {
    Bytes item;  // null: it was dropped
    size_t begin = 0;
    size_t size = 0;
    bool is_last = true;  // of its item
    bool is_change = false;
  };

  // Of the parts up to number `last` and behind those of the Age before.
  struct Age {
    uint64_t last = 0;
    uint64_t since_us = 0;
  };

  void add(const Bytes& item, bool is_change);
  void drop(Part& part);
  void drop_changes();
  void on_acknowledged(uint64_t number);
  [[nodiscard]] bool receive_part(std::string_view bytes, bool is_last,
                                  const std::function<bool(std::string_view)>& handle);

  size_t waiting_max_;
  std::deque<Part> parts_;  // that are not acknowledged
  std::deque<Age> ages_;
  uint64_t left_ = 0;         // the highest number of a part that may have left
  uint64_t left_before_ = 0;  // the same before the last next()
  uint64_t left_before_restart_ = 0;
  uint64_t refused_until_ = 0;
  uint64_t acknowledged_ = 0;  // the number of the part before them
  size_t sent_ = 0;            // so many of them are on their way
  size_t waiting_ = 0;         // their bytes
  size_t changes_ = 0;         // ... of those that may be dropped
  uint64_t lost_at_ = 0;       // number of the last ChangesDropped
  size_t lost_ = 0;            // bytes of changes that it stands for
  uint64_t received_ = 0;      // number of the last part that was handled
  bool needs_ack_ = false;     // the other side does not know of it
  std::string item_;           // the parts so far of an item that comes in several
};

}  // namespace quoris::data
