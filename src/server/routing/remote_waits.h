// RemoteWaits: the queues of this node's blocked clients, and the wake-ups that resume their plans
// (blocking_plan.h). A primary remembers which nodes wait for a key, and notifies them when the key
// is filled.
//
// Clients that would take the same elements form a queue. Only its head retries, so they are served
// in the order of their arrival at this node. A client whose retry has failed is *stalled* until a
// retry is answered: the next client retries beside it. The primary decides between the heads of
// different nodes (turns/arbiter.h), and may let the clients behind them retry too.
//
// The primary of the only partition needs no notification for its own clients. Like a standalone
// node, it serves them right after the command that fills their key. Only their replies wait.
//
// A notification can be lost with a link or a primary, so each queue also polls its key. A poll
// takes nothing, so it cannot end as uncertain. Consumers of a stream poll by running their
// command, and with CLAIM they do so more often: no primary reports that an entry has become idle.
// After an attempt at the sequencer, a poll is also what makes a primary remember this node.
// XREAD with `$` also polls when it times out, because its next call would skip a missed entry.
//
// Limits: one command per session, and those of wait_registrations.h.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "base/table_sizes.h"
#include "cluster/member/notification.h"
#include "command/table.h"
#include "server/connection/session.h"
#include "server/exec/wait_table.h"
#include "server/routing/plan.h"
#include "server/routing/remote_request.h"
#include "server/routing/turns/arbiter.h"
#include "server/routing/turns/reporter.h"
#include "server/routing/wait_registrations.h"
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
        pools_(runtime),
        arbiter_(runtime, exec, shared, registrations_) {}

  // --- on the client's node ---------------------------------------------------------------------
  // Handles a primary's notification that the key was filled.
  void wake(DbIndex database, std::string_view key);

  // Serves the clients of a key that was passed to Waiting::mark_ready(). REQUIRES: no command
  // runs.
  void serve_key(const WaitKey& key);

  // Fails all blocked clients, because this node is isolated. A client for which a primary may be
  // popping an element is unblocked only when that request ends.
  void fail_all();

  // Retries the blocked clients that a CLIENT PAUSE has kept from taking elements.
  void resume() { poll(false); }

  // Routes the blocked commands anew. Call resume() afterwards.
  void on_fork();

  // Polls the keys of partitions that have begun a new epoch, because their new primaries don't
  // know who waits. Called in each turn.
  void follow_primaries();

  [[nodiscard]] BlockingKeys blocking_keys() const { return waits_.blocking_keys(); }

  // --- turns ------------------------------------------------------------------------------------
  void receive(const member::Notification& notification);

  [[nodiscard]] bool has_work() const { return reporter_.has_work() || arbiter_.has_work(); }

  // Sends the pending reports and offers. REQUIRES: no command runs.
  void flush();

  [[nodiscard]] TurnArbiter& arbiter() { return arbiter_; }

  // --- on the primary ---------------------------------------------------------------------------
  void note_interest(NodeNumber node, DbIndex db, std::span<const std::string_view> keys);
  void key_filled(DbIndex db, std::string_view key) override;
  void dbs_swapped(DbIndex a, DbIndex b) override;
  // Called once a second.
  void age_registrations();

  [[nodiscard]] size_t registration_memory() const {
    return registrations_.memory() + arbiter_.memory();
  }

  void report_tables(TableSizes& tables) const {
    tables.add("blocked_commands", waits_.all().size());
    tables.add("blocked_keys", waits_.index().queues().size());
    tables.add("blocked_groups", groups_.size());
    tables.add("polled_keys", watched_.size());
    tables.add("wait_registrations", registrations_.size());
    tables.add("turn_queues", arbiter_.size());
    reporter_.report_tables(tables);
    pools_.report_tables(tables);
  }

 private:
  friend class BlockingPlan;
  friend class TurnReporter;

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
    Arrival arrival = kEarliestArrival;
    uint32_t count = TurnWaiter::kAll;  // the most elements that the command takes
    std::vector<std::string> filled{};  // keys to retry, in the order in which they were filled
    std::vector<WaitIndex::Queues::iterator> group_queues{};  // in `groups_`
    WorkerPools::Pool* pool = nullptr;
    bool is_in_flight = false;
    bool is_served = false;     // the request in flight has run here, and only its reply waits
    bool is_sequenced = false;  // the latest retry went to the sequencer
    bool is_stalled = false;
    bool has_next_turn = false;  // the primary has offered the turn to a later client of this node
    bool is_in_window = false;   // the primary offers several turns at once, so nobody has to poll
    size_t last_polls = 0;       // the retries that may still follow the timeout
    std::string asked{};         // the key of the latest request
    std::string reply{};
    std::function<void()> resume{};  // set while the plan is suspended

    [[nodiscard]] bool is_read() const { return !request.command->may_change_data(); }

    // Returns true for XREAD, which consumes nothing and so doesn't queue behind other clients.
    [[nodiscard]] bool is_reader() const {
      return queue.type == store::Type::stream && queue.group.empty();
    }

    void note_filled(std::string_view key);

    [[nodiscard]] TurnQueue turn_queue(std::string_view key) const {
      return {db, std::string(key), type, queue.group};
    }

    // Makes the plan retry, unless it is doing so already. Never unblocks the client itself.
    void retry() {
      if (resume) std::exchange(resume, nullptr)();
    }
  };

  friend class WaitTable<Wait>;

  [[nodiscard]] uint64_t& woken_ticket(std::string_view key) {
    return woken_tickets_[hash_bytes(key, HashSecret{}) % woken_tickets_.size()];
  }

  void block(Session& session, Wait wait, const BlockingAnswer& answer);
  // Encodes a first attempt, or a retry for a key. A retry without words is a poll.
  [[nodiscard]] std::string encode(const Session& session, std::optional<WaitKeyView> key,
                                   std::span<const std::string_view> words,
                                   const std::optional<TurnRequest>& turn,
                                   int64_t deadline_ms = 0) const;
  // Returns true if this node is the primary of the only partition.
  [[nodiscard]] bool serves_in_place() const;
  [[nodiscard]] bool may_have_data(WaitKeyView key) const;
  void mark_ready(WaitKeyView key);
  void update_listener();
  // Returns the keys of a pop across slots that come before its first filled key.
  [[nodiscard]] std::vector<std::string_view> keys_with_priority(const Wait& wait) const;
  [[nodiscard]] PartitionIndex partition_of(const Wait& wait) const;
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
  void schedule_poll(bool claims_only);
  // `only` selects partitions by their index. If it is empty, all are polled.
  void poll(bool claims_only, const std::vector<bool>& only = {});
  void poll_before_timeout(SessionId id);
  // As WaitIndex::next(). If a group is named, skips the clients outside it.
  [[nodiscard]] std::optional<KeyWaiter> next_waiter(WaitKeyView key, const std::string& group,
                                                     uint64_t after) const;
  // Makes the first client in the queue retry the key. Skips tickets up to `after`.
  void wake_queue(std::string_view key, const QueueId& queue, uint64_t after = 0);

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  Router& router_;
  WaitTable<Wait> waits_;
  // The consumers of streams again, by group: a stream may have hundreds of groups.
  std::map<std::string, WaitIndex> groups_;
  // For each hash of a key: the newest ticket at its last wake-up, which may arrive before the
  // response to a first attempt. A collision only causes a needless retry.
  std::array<uint64_t, 4096> woken_tickets_{};
  // Keys that were polled after their last notification, so their next element will be reported.
  std::set<WaitKey, WaitKeyOrder> watched_;
  WorkerPools pools_;
  LogIndex map_version_{0};
  std::vector<Epoch> epochs_;  // of the partitions, in that version of the map
  uint64_t last_ticket_ = 0;
  bool is_serving_ = false;   // serve_key() is running
  int64_t pop_delay_ms_ = 0;  // how long the late pops of the last seconds have taken
  std::array<bool, 2> is_poll_scheduled_{};  // indexed by `claims_only`
  WaitRegistrations registrations_;
  TurnArbiter arbiter_;
  TurnReporter reporter_{*this};
};

}  // namespace quoris::server
