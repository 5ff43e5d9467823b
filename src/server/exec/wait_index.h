// WaitIndex: the blocked clients of each key, in the order of their arrival.
//
// A ticket is a number above 0 that grows with each arrival. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/ids.h"
#include "store/write/writer.h"

namespace quoris::server {

// Names one queue: the clients that wait for a value of `type` at a key.
template <class Name>
struct BasicWaitKey {
  DbIndex db{0};
  Name name;
  store::Type type = store::Type::string;  // sorts before all other types
};

using WaitKey = BasicWaitKey<std::string>;
using WaitKeyView = BasicWaitKey<std::string_view>;

struct WaitKeyOrder {
  using is_transparent = void;

  template <class A, class B>
  bool operator()(const A& a, const B& b) const {
    return std::tuple(a.db, std::string_view(a.name), a.type) <
           std::tuple(b.db, std::string_view(b.name), b.type);
  }
};

struct KeyWaiter {
  uint64_t ticket = 0;
  SessionId session{0};
};

// The waiters of one key, by ticket. Idle workers join and leave hundreds of queues with each
// command, so this is an array, in which removed waiters leave gaps until half of it is unused.
class WaitQueue {
 public:
  [[nodiscard]] bool empty() const { return size_ == 0; }

  [[nodiscard]] size_t size() const { return size_; }

  // Returns false if the queue has the ticket already.
  bool add(KeyWaiter waiter) {
    const size_t at = position_of(waiter.ticket);
    if (at == slots_.size() || slots_[at].waiter.ticket != waiter.ticket) {
      slots_.insert(slots_.begin() + static_cast<ptrdiff_t>(at), Slot{waiter});
    } else if (slots_[at].is_gap) {
      slots_[at] = {waiter};
    } else {
      return false;
    }
    ++size_;
    return true;
  }

  // REQUIRES: the queue has the ticket.
  void remove(uint64_t ticket) {
    slots_[position_of(ticket)].is_gap = true;
    --size_;
    while (first_ < slots_.size() && slots_[first_].is_gap) ++first_;
    if (slots_.size() <= 2 * size_) return;
    std::erase_if(slots_, [](const Slot& slot) { return slot.is_gap; });
    if (slots_.capacity() > kUnusedFactor * size_) slots_.shrink_to_fit();
    first_ = 0;
  }

  // Returns the first waiter behind the ticket `after`.
  [[nodiscard]] std::optional<KeyWaiter> next(uint64_t after) const {
    for (size_t at = position_of(after + 1); at < slots_.size(); ++at) {
      if (!slots_[at].is_gap) return slots_[at].waiter;
    }
    return std::nullopt;
  }

  // Calls `visit(session)` for each waiter. It must not change the queue.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const Slot& slot : std::span(slots_).subspan(first_)) {
      if (!slot.is_gap) visit(slot.waiter.session);
    }
  }

 private:
  static constexpr size_t kUnusedFactor = 8;

  struct Slot {
    KeyWaiter waiter;
    bool is_gap = false;
  };

  // Returns the first slot from `first_` on whose ticket is not lower. Most calls want an end.
  [[nodiscard]] size_t position_of(uint64_t ticket) const {
    if (slots_.empty() || slots_[first_].waiter.ticket >= ticket) return first_;
    if (slots_.back().waiter.ticket < ticket) return slots_.size();
    const auto is_lower = [ticket](const Slot& slot) { return slot.waiter.ticket < ticket; };
    const std::span rest = std::span(slots_).subspan(first_);
    return first_ +
           static_cast<size_t>(std::ranges::partition_point(rest, is_lower) - rest.begin());
  }

  std::vector<Slot> slots_;
  size_t first_ = 0;  // all slots before it are gaps
  size_t size_ = 0;
};

class WaitIndex {
 public:
  using Queues = std::map<WaitKey, WaitQueue, WaitKeyOrder>;  // no queue is empty

  // The memory of a queue with its tree node, but without its name and its waiters.
  static constexpr size_t kQueueBytes = sizeof(Queues::value_type) + 5 * sizeof(void*);

  // Returns the key's queue, which stays valid until the waiter is removed from it. Returns nothing
  // if the waiter is in that queue already: a command may repeat a key.
  [[nodiscard]] std::optional<Queues::iterator> add(WaitKeyView key, KeyWaiter waiter) {
    auto queue = queues_.lower_bound(key);
    if (queue == queues_.end() || WaitKeyOrder()(key, queue->first)) {
      queue = queues_.try_emplace(queue, {key.db, std::string(key.name), key.type});
    }
    return queue->second.add(waiter) ? std::optional(queue) : std::nullopt;
  }

  void remove(Queues::iterator queue, uint64_t ticket) {
    queue->second.remove(ticket);
    if (queue->second.empty()) queues_.erase(queue);
  }

  // Returns the first waiter behind the ticket `after`. The index may change between two calls.
  [[nodiscard]] std::optional<KeyWaiter> next(WaitKeyView key, uint64_t after = 0) const {
    const auto queue = queues_.find(key);
    return queue == queues_.end() ? std::nullopt : queue->second.next(after);
  }

  // Calls `visit(key, queue)` for each type that is awaited at a key. It must not change the index.
  template <class Visit>
  void for_each_queue(DbIndex db, std::string_view name, const Visit& visit) const {
    auto at = queues_.lower_bound(WaitKeyView{.db = db, .name = name});
    for (; at != queues_.end() && at->first.db == db && at->first.name == name; ++at) {
      visit(at->first, at->second);
    }
  }

  [[nodiscard]] const Queues& queues() const { return queues_; }

 private:
  Queues queues_;
};

}  // namespace quoris::server
