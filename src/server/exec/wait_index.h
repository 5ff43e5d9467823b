// WaitIndex: the blocked clients of each key, in the order of their arrival.
//
// A ticket is a number above 0 that grows with each arrival. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "base/ids.h"
#include "store/writer.h"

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

class WaitIndex {
 public:
  using Queue = std::map<uint64_t, SessionId>;  // by ticket; never empty
  using Queues = std::map<WaitKey, Queue, WaitKeyOrder>;

  struct Waiter {
    uint64_t ticket = 0;
    SessionId session{0};
  };

  // Adding or removing the same ticket twice is harmless: a command may repeat a key.
  void add(WaitKeyView key, Waiter waiter) {
    queues_[{.db = key.db, .name = std::string(key.name), .type = key.type}].emplace(
        waiter.ticket, waiter.session);
  }

  void remove(WaitKeyView key, uint64_t ticket) {
    const auto queue = queues_.find(key);
    if (queue == queues_.end()) return;
    queue->second.erase(ticket);
    if (queue->second.empty()) queues_.erase(queue);
  }

  // Returns the first waiter behind the ticket `after`. The index may change between two calls.
  [[nodiscard]] std::optional<Waiter> next(WaitKeyView key, uint64_t after = 0) const {
    const auto queue = queues_.find(key);
    if (queue == queues_.end()) return std::nullopt;
    const auto found = queue->second.upper_bound(after);
    if (found == queue->second.end()) return std::nullopt;
    return Waiter{.ticket = found->first, .session = found->second};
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
