// RemoteWaits: the queues of this node's blocked clients, and the wake-ups that resume their plans
// (blocking_plan.h). A primary remembers which nodes wait for a key, and notifies them when the key
// is filled.
//
// Clients that would take the same elements form a queue. Only its head retries, so they are served
// in the order of their arrival at this node. A client whose retry has failed is *stalled* until a
// retry is answered: the next client retries beside it. The primary decides between the heads of
// different nodes (arbiter.h), and may let the clients behind them retry too.
//
// The primary of the only partition needs no notification for its own clients. Like a standalone
// node, it serves them right after the command that fills their key. Only their replies wait.
//
// A notification can be lost with a link. So this node checks its lease at each primary once a
// second, and *polls* that primary's keys if it has missed one (remote_waits_polls.cc). It also
// polls a key once after any wake-up, and then until a poll finds the key empty. A poll takes
// nothing, so it cannot end as uncertain. Consumers of a stream poll by running their command, and
// with CLAIM they do so all the time: no primary reports that an entry has become idle.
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

#include "base/field_codec.h"
#include "base/hash.h"
#include "base/table_sizes.h"
#include "cluster/member/notification.h"
#include "command/table.h"
#include "routing/blocking/arbiter.h"
#include "routing/blocking/poll_queue.h"
#include "routing/blocking/reporter.h"
#include "routing/blocking/wait_registrations.h"
#include "routing/blocking/waiter.h"
#include "routing/blocking/worker_pools.h"
#include "routing/plan.h"
#include "routing/remote_request.h"
#include "server/connection/session.h"
#include "server/exec/wait_table.h"

namespace quoris::server {

class Connections;
class Exec;
class Router;
class Runtime;
class SharedData;

// Returns true if a retry or poll had no permit. `rest` stands behind its BlockingAnswer.
[[nodiscard]] bool lacks_permit(FieldReader& rest);

class RemoteWaits final : public store::KeyWaiters {
 public:
  using QueueId = Waiter::QueueId;

  RemoteWaits(Runtime& runtime, Connections& connections, Exec& exec, SharedData& shared,
              Router& router);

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
  void resume();

  // Routes the blocked commands anew. Call resume() afterwards.
  void on_fork();

  // Polls the keys of partitions that have begun a new epoch, because their new primaries don't
  // know who waits. Called in each turn.
  void follow_primaries();

  [[nodiscard]] BlockingKeys blocking_keys() const { return waits_.blocking_keys(); }

  // --- notifications ----------------------------------------------------------------------------
  void receive(const member::Notification& notification);

  [[nodiscard]] bool has_work() const {
    return reporter_.has_work() || arbiter_.has_work() || polls_.has_work();
  }

  // Sends the pending polls, reports and offers. REQUIRES: no command runs.
  void flush();

  [[nodiscard]] PermitArbiter& arbiter() { return arbiter_; }

  // --- on the primary ---------------------------------------------------------------------------
  // Sends a wake-up or an offer, and numbers it if the node has a lease.
  void notify(NodeNumber node, const member::Notification& notification);
  void note_interest(NodeNumber node, DbIndex db, std::span<const std::string_view> keys);
  // Returns true if filling the key would serve a client of this node before the next request.
  [[nodiscard]] bool would_serve(DbIndex database, std::string_view key) const;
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
    tables.add("polled_keys", watched_.size() + unconfirmed_.size() + polls_.size());
    tables.add("blocked_claims", waits_.claimers());
    tables.add("wait_registrations", registrations_.size());
    tables.add("turn_queues", arbiter_.size());  // a released name
    reporter_.report_tables(tables);
    pools_.report_tables(tables);
  }

  // --- for the plans and the reporter -----------------------------------------------------------
  [[nodiscard]] WorkerPools& pools() { return pools_; }

  [[nodiscard]] PermitReporter& reporter() { return reporter_; }

  [[nodiscard]] uint64_t take_ticket() { return ++last_ticket_; }

  [[nodiscard]] uint64_t last_ticket() const { return last_ticket_; }

  // Returns null unless the client is blocked.
  [[nodiscard]] Waiter* find(SessionId id) {
    return waits_.all().contains(id) ? &waits_.at(id) : nullptr;
  }

  // REQUIRES: the client is blocked.
  [[nodiscard]] Waiter& at(SessionId id) { return waits_.at(id); }

  // Returns true while serve_key() runs, where a retry may run at once.
  [[nodiscard]] bool is_serving() const { return is_serving_; }

  // How long the late pops of the last seconds have taken.
  [[nodiscard]] int64_t pop_delay_ms() const { return pop_delay_ms_; }

  void set_pop_delay_ms(int64_t ms) { pop_delay_ms_ = ms; }

  // Makes the clients whose first attempts are unanswered retry the key if they block.
  void note_woken(std::string_view key) { woken_ticket(key) = last_ticket_; }

  // Blocks the client, and takes its waiter over.
  void block(Session& session, Waiter waiter, const BlockingAnswer& answer);
  // Unblocks the client with this reply, and wakes the clients behind it.
  void serve(SessionId id, std::string&& reply);
  // Encodes a first attempt, or a retry for a key. A retry without words is a poll.
  [[nodiscard]] std::string encode(const Session& session, std::optional<WaitKeyView> key,
                                   std::span<const std::string_view> words,
                                   const std::optional<PermitRequest>& permit,
                                   int64_t deadline_ms = 0) const;
  void update_stalled(Waiter& waiter, member::Outcome outcome);
  // Polls a key that some client awaits, unless its next element will be reported. Not for streams.
  void watch(WaitKeyView key);

  // Notes that the key's next element may not be reported.
  void unwatch(const WaitKey& key) { watched_.erase(key); }

  // Polls the key within a second, if a client awaits it.
  void poll_later(WaitKeyView key);

  // Makes a client that may not write now try again within a second.
  void retry_later(SessionId id) { held_.insert(id); }

  // As WaitIndex::next(). If a group is named, skips the clients outside it.
  [[nodiscard]] std::optional<KeyWaiter> next_waiter(WaitKeyView key, const std::string& group,
                                                     uint64_t after) const;
  // Makes the first client in the queue retry the key. Skips tickets up to `after`.
  void wake_queue(std::string_view key, const QueueId& queue, uint64_t after = 0);

  // --- for the WaitTable ------------------------------------------------------------------------
  void end(SessionId id, resp::ReplyWriter& reply, UnblockReason reason);
  void forget(SessionId id);

 private:
  [[nodiscard]] uint64_t& woken_ticket(std::string_view key) {
    return woken_tickets_[hash_bytes(key, HashSecret{}) % woken_tickets_.size()];
  }

  // Returns true if this node is the primary of the only partition.
  [[nodiscard]] bool serves_in_place() const;
  [[nodiscard]] bool may_have_data(WaitKeyView key) const;
  void mark_ready(WaitKeyView key);
  void update_listener();
  void write_unserved_reply(Session& session, resp::ReplyWriter& reply, UnblockReason reason);
  void stall_transactions_behind(const Waiter& failed);
  void on_notice(const member::Notification& notification);
  void on_check(const WaitCheck& check);
  void send_stamped(NodeNumber node, const WaitRegistrations::Lease& lease, std::string text);

  // --- polls and checks (remote_waits_polls.cc)
  [[nodiscard]] NodeNumber primary_of(std::string_view key) const;
  void begin_polls(const Waiter& waiter, bool must_poll);
  void schedule_check();
  void check();
  void schedule_claim_poll();
  void on_checked(const WaitStamp& stamp);
  // Queues a poll for each awaited key of the partitions that are set in `only`; empty: of all.
  void poll_all(const std::vector<bool>& only = {});
  void send_polls();
  void poll(WaitKeyView key, bool claims_only);
  void send_poll(WaitKeyView key);
  void poll_before_timeout(SessionId id);

  Runtime& runtime_;
  Connections& connections_;
  Exec& exec_;
  SharedData& shared_;
  Router& router_;
  WaitTable<Waiter> waits_;
  // The consumers of streams again, by group: a stream may have hundreds of groups.
  std::map<std::string, WaitIndex> groups_;
  // For each hash of a key: the newest ticket at its last wake-up, which may arrive before the
  // response to a first attempt. A collision only causes a needless retry.
  std::array<uint64_t, 4096> woken_tickets_{};
  // Keys that were polled after their last notification, so their next element will be reported.
  std::set<WaitKey, WaitKeyOrder> watched_;
  std::set<WaitKey, WaitKeyOrder> unconfirmed_;  // the keys to poll at the next check
  PollQueue polls_;
  std::set<SessionId> held_;       // from retry_later()
  std::set<SessionId> lost_pops_;  // the clients whose waiters have `on_reply`
  // The newest ticket at the last poll_all(), which misses the clients that have not blocked yet.
  uint64_t doubted_ticket_ = 0;
  WorkerPools pools_;
  LogIndex map_version_{0};
  std::vector<Epoch> epochs_;  // of the partitions, in that version of the map
  uint64_t last_ticket_ = 0;
  bool is_serving_ = false;
  int64_t pop_delay_ms_ = 0;
  bool is_check_scheduled_ = false;
  bool is_claim_poll_scheduled_ = false;
  WaitRegistrations registrations_;
  PermitArbiter arbiter_;
  PermitReporter reporter_{runtime_, connections_, shared_, *this};
};

}  // namespace quoris::server
