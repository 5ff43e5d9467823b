// PermitReporter: on a client's node, tells primaries who is first in each queue, and acts on their
// offers.
//
// A queue's clients are the blocked ones of RemoteWaits, and the *deferred* ones here: new commands
// that would have overtaken. A deferred command has not run, so it can't time out while its key
// has elements. It is sent again when it gets a permit, or the key is empty or has a backlog.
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
#include "routing/blocking/protocol.h"

namespace quoris::server {

class Connections;
class RemoteWaits;
class Runtime;
class SharedData;

class PermitReporter {
 public:
  struct Client {
    uint64_t ticket = UINT64_MAX;
    Arrival arrival = kNoArrival;
    uint32_t count = ReportedWaiter::kAll;
  };

  PermitReporter(Runtime& runtime, Connections& connections, SharedData& shared, RemoteWaits& waits)
      : runtime_(runtime), connections_(connections), shared_(shared), waits_(waits) {}

  // --- requests ---------------------------------------------------------------------------------
  // The attempt counts as unanswered until end_attempt().
  [[nodiscard]] PermitRequest begin_attempt(PartitionIndex partition, uint64_t ticket);

  void end_attempt(PartitionIndex partition, uint64_t ticket) { open_.erase({partition, ticket}); }

  [[nodiscard]] PermitRequest for_deferred(const PermitQueue& queue, Client client) const;
  [[nodiscard]] PermitRequest for_retry(const PermitQueue& queue, Client client,
                                        bool is_stalled) const;
  [[nodiscard]] PermitRequest for_poll(const PermitQueue& queue) const;

  // --- deferred commands ------------------------------------------------------------------------
  // Returns the place for the callback that sends the command again, or null if the queue is full.
  [[nodiscard]] std::function<void()>* defer(const PermitQueue& queue, Client client,
                                             uint64_t backlog);
  void end_deferral(const PermitQueue& queue, uint64_t ticket);

  [[nodiscard]] bool has_deferred(const PermitQueue& queue) const {
    return deferred_.contains(queue);
  }

  // --- notifications ----------------------------------------------------------------------------
  void report_later(const PermitQueue& queue) { unreported_.insert(queue); }

  [[nodiscard]] bool has_work() const { return !unreported_.empty(); }

  void send_reports();
  void on_offer(const PermitOffer& offer);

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

  struct Candidate : Client {
    std::optional<SessionId> blocked{};
  };

  // Returns the queue's first clients, by ticket. Skips the blocked ones up to `after`.
  [[nodiscard]] std::vector<Candidate> waiters_of(const PermitQueue& queue,
                                                  uint64_t after = 0) const;
  [[nodiscard]] PermitReport report_of(const PermitQueue& queue,
                                       const std::vector<Candidate>& waiters) const;
  [[nodiscard]] PermitRequest request_of(const PermitQueue& queue, Client client,
                                         uint64_t after) const;
  // Sends the pops of all clients in the offer's window.
  void take_permits(const PermitOffer& offer, const std::vector<Candidate>& waiters);
  // Sends the deferred commands up to `last_ticket` again.
  void resume(const PermitQueue& queue, uint64_t last_ticket = UINT64_MAX);

  Runtime& runtime_;
  Connections& connections_;
  SharedData& shared_;
  RemoteWaits& waits_;
  std::map<PermitQueue, std::map<uint64_t, Deferred>> deferred_;  // by ticket
  std::set<std::pair<PartitionIndex, uint64_t>> open_;
  std::set<PermitQueue> unreported_;
  bool is_resume_scheduled_ = false;
};

}  // namespace quoris::server
