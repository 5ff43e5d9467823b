// TurnReporter: on a client's node, tells primaries who is first in each queue, and acts on their
// offers.
//
// A queue's clients are the blocked ones of RemoteWaits, and the *deferred* ones here: new commands
// that would have overtaken. A deferred command has not run, so it can't time out while its key
// has elements. It is sent again at its turn, or when the key is empty or has a backlog.
//
// Limits: one command per session, and 16 per queue. Further ones overtake.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/table_sizes.h"
#include "server/routing/turns/protocol.h"

namespace quoris::server {

class RemoteWaits;

class TurnReporter {
 public:
  struct Client {
    uint64_t ticket = UINT64_MAX;
    Arrival arrival = kNoArrival;
    uint32_t count = TurnWaiter::kAll;
  };

  explicit TurnReporter(RemoteWaits& waits) : waits_(waits) {}

  [[nodiscard]] bool is_supported() const;

  // --- requests ---------------------------------------------------------------------------------
  // The attempt counts as unanswered until end_attempt().
  [[nodiscard]] TurnRequest begin_attempt(PartitionIndex partition, uint64_t ticket);

  void end_attempt(PartitionIndex partition, uint64_t ticket) { open_.erase({partition, ticket}); }

  [[nodiscard]] TurnRequest for_deferred(const TurnQueue& queue, Client client) const;
  [[nodiscard]] TurnRequest for_retry(const TurnQueue& queue, Client client, bool is_stalled) const;
  [[nodiscard]] TurnRequest for_poll(const TurnQueue& queue) const;

  // --- deferred commands ------------------------------------------------------------------------
  // Returns the place for the callback that sends the command again, or null if the queue is full.
  [[nodiscard]] std::function<void()>* defer(const TurnQueue& queue, Client client,
                                             uint64_t backlog);
  void end_deferral(const TurnQueue& queue, uint64_t ticket);

  [[nodiscard]] bool has_deferred(const TurnQueue& queue) const {
    return deferred_.contains(queue);
  }

  // --- notifications ----------------------------------------------------------------------------
  void report_later(const TurnQueue& queue) { unreported_.insert(queue); }

  [[nodiscard]] bool has_work() const { return !unreported_.empty(); }

  void send_reports();
  void on_offer(const TurnOffer& offer);

  void report_tables(TableSizes& tables) const {
    tables.add("deferred_pops", deferred_.size());
    tables.add("unanswered_pops", open_.size());
  }

 private:
  struct Deferred {
    Arrival arrival = kNoArrival;
    uint32_t count = 0;
    uint64_t backlog = 0;
    std::function<void()> resume{};  // empty while the command is in flight
  };

  struct Waiter : Client {
    std::optional<SessionId> blocked{};
  };

  // Returns the queue's first clients, by ticket. Skips the blocked ones up to `after`.
  [[nodiscard]] std::vector<Waiter> waiters_of(const TurnQueue& queue, uint64_t after = 0) const;
  [[nodiscard]] TurnReport report_of(const TurnQueue& queue,
                                     const std::vector<Waiter>& waiters) const;
  [[nodiscard]] TurnRequest request_of(const TurnQueue& queue, Client client, uint64_t after) const;
  // Sends the pops of all clients in the offer's window.
  void take_turns(const TurnOffer& offer, const std::vector<Waiter>& waiters);
  // Sends the deferred commands up to `last_ticket` again.
  void resume(const TurnQueue& queue, uint64_t last_ticket = UINT64_MAX);

  RemoteWaits& waits_;
  std::map<TurnQueue, std::map<uint64_t, Deferred>> deferred_;  // by ticket
  std::set<std::pair<PartitionIndex, uint64_t>> open_;
  std::set<TurnQueue> unreported_;
  bool is_resume_scheduled_ = false;
};

}  // namespace quoris::server
