// What nodes tell each other about blocked clients. A *permit* lets a client take a key's next
// element, and a *lease* keeps a node's waits known at a primary (docs/internals/notifications.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "store/entry.h"

namespace quoris::server {

// When a client's command first had to wait at a primary: a hybrid logical clock, in microseconds.
using Arrival = uint64_t;

inline constexpr Arrival kNoArrival = 0;
// The arrival of a poll, or of a client that blocked without asking for a permit.
inline constexpr Arrival kEarliestArrival = 1;

// Names the clients, on all nodes, that compete for the same elements.
struct PermitQueue {
  DbIndex database{0};
  std::string key{};
  store::Type type = store::Type::string;  // sorts before all other types
  std::string group{};                     // the consumer group of a stream

  auto operator<=>(const PermitQueue&) const = default;
  static constexpr FieldList<&PermitQueue::database, &PermitQueue::key, &PermitQueue::type,
                             &PermitQueue::group>
      kFields{};
};

struct ReportedWaiter {
  static constexpr uint32_t kAll = UINT32_MAX;

  Arrival arrival = kNoArrival;
  uint32_t count = kAll;  // the most elements that its command takes

  static constexpr FieldList<&ReportedWaiter::arrival, &ReportedWaiter::count> kFields{};
};

// A node tells a primary about its first clients in a queue.
struct PermitReport {
  static constexpr size_t kWaitersMax = 16;

  PermitQueue queue{};
  NodeNumber node{0};
  Arrival first = kNoArrival;
  // The report doesn't cover this ticket and later ones, whose first attempts are unanswered.
  uint64_t open_ticket = 0;
  uint64_t backlog = 0;  // the elements with which its first deferred command may run; 0: none
  std::vector<ReportedWaiter> waiters{};  // includes those whose pops are in flight

  static constexpr FieldList<&PermitReport::queue, &PermitReport::node, &PermitReport::first,
                             &PermitReport::open_ticket, &PermitReport::backlog,
                             &PermitReport::waiters>
      kFields{};
};

// A primary tells a node that its client with this arrival may take an element. kNoArrival tells it
// to repeat all its deferred commands instead.
struct PermitOffer {
  PermitQueue queue{};
  Arrival first = kNoArrival;
  Arrival last = kNoArrival;  // if set, its clients up to this arrival may all take theirs

  static constexpr FieldList<&PermitOffer::queue, &PermitOffer::first, &PermitOffer::last>
      kFields{};
};

// Follows a RemoteRequestKind::blocking, as a list of one word.
struct PermitRequest {
  uint64_t ticket = 0;
  Arrival arrival = kNoArrival;          // none at first; if set without a report, it may overtake
  Arrival newest = kNoArrival;           // the sender's clock
  std::optional<PermitReport> report{};  // for the queue in which the client waits
  Arrival next = kNoArrival;             // replaces the report's `first` if the command replies

  static constexpr FieldList<&PermitRequest::ticket, &PermitRequest::arrival,
                             &PermitRequest::newest, &PermitRequest::report, &PermitRequest::next>
      kFields{};
};

// Follows the BlockingAnswer and the WaitAgain of a first attempt that has to wait, and of a retry
// or poll that lacks a permit.
struct PermitAnswer {
  Arrival arrival = kNoArrival;
  // Set if the command has not run, because earlier clients are being served from this queue.
  std::optional<PermitQueue> deferred_in{};
  uint64_t backlog = 0;

  static constexpr FieldList<&PermitAnswer::arrival, &PermitAnswer::deferred_in,
                             &PermitAnswer::backlog>
      kFields{};
};

// A node with blocked clients renews its lease at a primary, which answers with a WaitStamp.
struct WaitCheck {
  NodeNumber node{0};
  uint64_t queues = 0;  // in which its clients wait, at all primaries

  static constexpr FieldList<&WaitCheck::node, &WaitCheck::queues> kFields{};
};

// The subject of a `wait_notice`. Its text is a wake-up or an offer, or empty in a check's answer.
struct WaitStamp {
  NodeNumber primary{0};
  BootNumber boot{0};
  uint64_t generation = 0;  // of the lease; older registrations are about to be dropped
  uint64_t notices = 0;     // the wake-ups and offers in this generation so far

  static constexpr FieldList<&WaitStamp::primary, &WaitStamp::boot, &WaitStamp::generation,
                             &WaitStamp::notices>
      kFields{};
};

}  // namespace quoris::server
