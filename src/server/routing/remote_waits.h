// RemoteWaits: blocking commands (BLPOP and its like) in a cluster.
//
// The first attempt runs at the primary. If it finds nothing, the client blocks on its own node.
// The primary remembers which nodes wait for a key, and notifies them when the key is filled.
//
// Clients that would take the same elements form a queue. Only its head retries, so they are served
// in the order of their arrival at this node. If a client times out while its retry is in flight,
// it waits for the response: an element that was taken for it would be lost otherwise. A client
// whose retry has failed is *stalled* until a retry is answered: the next client retries beside it.
//
// A notification can be lost with a link or a primary, so each queue also polls its key. A poll
// takes nothing, so it cannot end as uncertain. Consumers of a stream poll by running their
// command, and with CLAIM they do so more often: no primary reports that an entry has become idle.
//
// A command with keys in several slots runs at the sequencer, with all its keys each time. This
// node then polls those keys that it doesn't watch yet, which makes their primaries remember it.
// XREAD, XREADGROUP and the clients of a large idle pool (worker_pools.h) retry with one key, at
// that key's primary.
//
// Limits: one command per session. A primary remembers kInterestsMax keys; polling covers the rest.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "command/table.h"
#include "server/connection/session.h"
#include "server/exec/wait_table.h"
#include "server/routing/plan.h"
#include "server/routing/remote_request.h"
#include "server/routing/worker_pools.h"

namespace quoris::server {

class Connections;
class Exec;
class Router;
class Runtime;
class SharedData;

class RemoteWaits final : public store::KeyWaiters {
 public:
  RemoteWaits(Runtime& runtime, Connections& connections, Exec& exec, SharedData& shared,
              Router& router)
      : runtime_(runtime),
        connections_(connections),
        exec_(exec),
        shared_(shared),
        router_(router),
        pools_(runtime) {}

  // --- on the client's node ---------------------------------------------------------------------
  // Returns the plan of the first attempt. REQUIRES: the session is not blocked.
  [[nodiscard]] std::unique_ptr<Plan> plan(Session& session, PartitionIndex partition,
                                           const command::Command& command,
                                           std::span<const std::string_view> arguments);

  // Handles a primary's notification that the key was filled.
  void wake(DbIndex database, std::string_view key);

  // Fails all blocked clients, because this node is isolated. A client for which a primary may be
  // popping an element is unblocked only when that request ends.
  void fail_all();

  // Retries the blocked clients that a CLIENT PAUSE has kept from taking elements.
  void resume() { poll(false); }

  // --- on the primary ---------------------------------------------------------------------------
  void note_interest(NodeNumber node, DbIndex db, std::span<const std::string_view> keys);
  void key_filled(DbIndex db, std::string_view key) override;
  void dbs_swapped(DbIndex a, DbIndex b) override;

 private:
  class FirstAttempt;

  static constexpr size_t kInterestsMax = 100'000;

  // Identifies a queue of blocked clients among the queues of one key.
  struct QueueId {
    DbIndex database{0};
    store::Type type = store::Type::string;
    std::string group{};  // the consumer group of a stream
    std::string claim{};  // the min-idle-time of XREADGROUP CLAIM, or empty

    auto operator<=>(const QueueId&) const = default;
  };

  struct Wait : KeyWait {
    PartitionIndex partition{0};
    QueueId queue{};
    std::deque<std::string> filled{};  // keys to retry, in the order in which they were filled
    WorkerPools::Pool* pool = nullptr;
    bool is_in_flight = false;
    bool is_sequenced = false;  // the latest retry went to the sequencer
    bool is_stalled = false;
    // A retry with all keys has met a key of another type, so further retries name only one key.
    bool has_met_other_type = false;
    std::string asked{};  // the key of the latest request
    std::string reply{};

    [[nodiscard]] bool is_read() const { return !request.command->may_change_data(); }

    // Returns true for XREAD, which consumes nothing and so doesn't queue behind other clients.
    [[nodiscard]] bool is_reader() const {
      return queue.type == store::Type::stream && queue.group.empty();
    }

    void note_filled(std::string_view key);
  };

  friend class WaitTable<Wait>;

  void block(Session& session, Wait wait, const BlockingAnswer& answer, bool is_muted);
  // Sends the session's next retry, unless one is in flight.
  void retry(SessionId id);
  void on_response(SessionId id, uint64_t ticket, member::Outcome outcome, std::string&& reply);
  [[nodiscard]] bool spans_partitions(const Wait& wait) const;
  // Returns true if the wait's retries run at the sequencer.
  [[nodiscard]] bool retries_at_sequencer(const Wait& wait) const;
  void update_stalled(Wait& wait, member::Outcome outcome);
  void stall_transactions_behind(const Wait& failed);
  // Polls a key that some client awaits, unless it is in `watched_`. Not for streams.
  void watch(WaitKeyView key);
  void serve(SessionId id, std::string&& reply);
  void forget(SessionId id);
  void end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason);
  void schedule_poll();
  void schedule_claims();
  void poll(bool claims_only);
  // Makes the first client in the queue retry the key. Skips tickets up to `after`.
  void wake_queue(std::string_view key, const QueueId& queue, uint64_t after = 0);

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  Router& router_;
  WaitTable<Wait> waits_;
  // Blocking commands whose first attempt is in flight, by ticket and indexed by every argument.
  // Each records the keys that become ready, because a wake-up may arrive before the response.
  // Pops across slots are not indexed, since they rely on `watched_`.
  std::map<uint64_t, Wait> starting_;
  WaitIndex starting_index_;
  // Keys that were polled after their last notification, so their next element will be reported.
  std::set<WaitKey, WaitKeyOrder> watched_;
  WorkerPools pools_;
  uint64_t last_ticket_ = 0;
  bool is_poll_scheduled_ = false;
  bool are_claims_scheduled_ = false;
  std::map<std::pair<DbIndex, std::string>, std::set<NodeNumber>> interests_;
};

}  // namespace quoris::server
