// ConnectionOrder: the one owner of a connection's order across partitions.
//
// Each connection has one list of its open work, in the order in which the client sent it. A
// request is *held* there until the order table (order_table.h) lets it start. From then on its
// lane (lanes.h) keeps the order within the partition. The server asks the same table before it
// runs a command, stores a hint or publishes a message.
//
// A write that ended as uncertain, or was stored as a hint, may still be on its way. Its partition
// is *unsettled* for that connection, and must answer a probe before work that follows it starts.
//
// A script that needs another partition is redirected by its primary. It stays parked in its lane
// while a copy runs at the sequencer. This node then sends that script to the sequencer at once,
// until enough calls in a row have stayed in their partitions. The script then *returns*.
// A command that is too heavy for a batch goes the other way: it stays parked in the sequencer's
// lane while a copy runs at its primary.
// docs/internals/requests.md, "Order of a connection".
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/table_sizes.h"
#include "base/vector_queue.h"
#include "cluster/data/context.h"
#include "cluster/data/coordinator/coordinator.h"
#include "cluster/data/coordinator/order_table.h"

namespace quoris::data {

using member::Ticket;

// member::Requests describes the methods that the server calls.
class ConnectionOrder {
 public:
  // The constructor only stores `coordinator`, so it may be built later.
  ConnectionOrder(Context& context, Coordinator* coordinator)
      : context_(context), coordinator_(coordinator) {}

  // --- the server
  void submit(Command&& command, Ended&& ended);
  // Adds a command that has run in place to its connection's list, and sets its ticket.
  void add_started(Command& command);
  [[nodiscard]] Ticket open(uint64_t connection, const OrderedWork& work, Ended&& resume);
  void note_answered(Ticket split_read);
  void close(Ticket ticket);

  [[nodiscard]] bool may_start(uint64_t connection, const OrderedWork& work);
  void await(uint64_t connection, const OrderedWork& work, std::function<void()> wake);
  void fail_held(uint64_t connection, member::Held which);
  void forget(uint64_t connection);
  void resume_lane(uint64_t connection, bool may_run);

  // --- the coordinator
  void on_ended(const Command& command, Outcome outcome);
  void on_parked(const OpenRequest& request);
  void on_pop_lost(const Command& pop, std::vector<SuspendedRequest>&& later);
  void note_unsettled(uint64_t connection, PartitionIndex partition, WriteRank rank);

  // Returns true if a command for one partition has ended as uncertain at the sequencer, and may
  // still run there.
  [[nodiscard]] bool has_uncertain_joins() const {
    return !uncertain_joins_.empty() && is_unsettled(sequencer());
  }

  // --- redirected scripts
  [[nodiscard]] bool is_redirected(uint64_t script) const;
  [[nodiscard]] bool has_returned(uint64_t script) const;
  void note_redirected(uint64_t script);
  void note_sequenced(uint64_t script, bool has_stayed);

  [[nodiscard]] bool is_for_sequencer(const Command& command) const {
    return command.partition == sequencer() ||
           (command.script != 0 && is_redirected(command.script));
  }

  // --- the turn
  [[nodiscard]] bool has_work() const { return !due_.empty(); }

  // Starts the work that need not wait any longer. Call it after requests have ended.
  void advance();
  // Forgets idle connections, and the partitions that have settled without a probe.
  void prune();
  // Makes the next advance() fail all held work, which was routed to the only partition.
  void on_fork();

  void report_tables(TableSizes& tables) const {
    tables.add("ordered_connections", connections_.size());
  }

 private:
  enum class State : uint8_t {
    held,
    started,
    answered,    // a split read has all its responses
    parked,      // a script waits to go to the sequencer, or a returned command to its primary
    redirected,  // its copy has gone there, or it is a pop that the server runs anew
    ended,
  };

  struct Entry {
    OrderedWork work;
    State state = State::held;
    bool has_final_rank = false;
    bool has_joined = false;  // a request for `work.partition` that has become a transaction
    uint64_t parked_id = 0;
    std::unique_ptr<Command> command = {};  // of a held request
    Ended ended = {};  // of a held request; resumes a held message or a split read

    void join_transactions() {
      work = {.kind = Work::transaction, .partition = work.partition};
      has_joined = true;
    }

    [[nodiscard]] bool is_parked() const {
      return state == State::parked || state == State::redirected;
    }
  };

  struct Unsettled {
    WriteRank rank = WriteRank::none;  // the lowest among the uncertain writes
    uint64_t noted_us = 0;             // set by prune()
    uint64_t probe = 0;                // the id of the probe in flight
    bool has_probe_failed = false;
    bool has_uncertain_write = false;  // and not only hints
    bool is_foreign = false;           // the uncertain write is another connection's
  };

  struct Connection {
    uint64_t id = 0;
    VectorQueue<Entry> entries;  // the first one has not ended
    uint64_t first_number = 1;   // its ticket
    OpenWork open;               // a summary of `entries`
    bool is_stale = false;       // `open` may include work that has ended
    bool has_waiting = false;    // something here needs advance() once work has ended
    bool is_due = false;         // the connection is in `due_`
    member::Held failing = member::Held::none;  // the work that the next scan fails
    std::map<PartitionIndex, Unsettled> unsettled;
    OrderedWork awaited;  // the connection's next command, if `wake` is set
    std::function<void()> wake;
    uint64_t lost_pop = 0;                    // the ticket of a pop that the server runs anew
    std::vector<SuspendedRequest> suspended;  // the requests that followed it in its lane
  };

  // Callbacks may add work, so they run after a connection's list has been scanned.
  using Callbacks = std::vector<std::function<void()>>;

  [[nodiscard]] PartitionIndex sequencer() const {
    return member::sequencer_of(context_.partitions());
  }

  [[nodiscard]] Connection* find(uint64_t id);
  [[nodiscard]] Connection& at(uint64_t id);
  [[nodiscard]] static Entry& entry_of(Connection& connection, uint64_t number);
  [[nodiscard]] OrderedWork work_in_partition(const Command& command) const;
  [[nodiscard]] OrderedWork work_of(const Command& command) const;
  uint64_t append(Connection& connection, Entry&& entry);
  static void drop_ended(Connection& connection);
  void schedule(Connection& connection);

  [[nodiscard]] bool may_start(Connection& connection, const OrderedWork& work);
  [[nodiscard]] bool may_be_sequenced(const OrderedWork& work) const;
  void join_transactions(Connection& connection) const;
  static void extend_group(Connection& connection, const Order& next);
  static void inherit_rank(Connection& connection, size_t index);

  [[nodiscard]] bool is_unsettled(PartitionIndex partition) const;
  [[nodiscard]] bool may_miss_uncertain_join(const OrderedWork& work) const;
  [[nodiscard]] bool must_follow(const OrderedWork& work, PartitionIndex partition,
                                 const Unsettled& unsettled) const;
  [[nodiscard]] bool has_failed_probe(const Connection& connection, const OrderedWork& work) const;
  // Probes the unsettled partitions that the work must follow. Returns false if there are none.
  [[nodiscard]] bool awaits_probes(Connection& connection, const OrderedWork& work);
  [[nodiscard]] Level probe_level(PartitionIndex partition) const;
  void send_probe(Connection& connection, PartitionIndex partition);

  void scan(Connection& connection);
  void try_start(Connection& connection, size_t index, Callbacks& callbacks);
  void try_redirect(Connection& connection, Entry& entry, Callbacks& callbacks);
  static void resume_split_reads(Connection& connection);

  Context& context_;
  Coordinator* coordinator_;
  std::unordered_map<uint64_t, Connection> connections_;
  std::array<Connection*, 1024> found_{};  // a cache of `connections_`, by the low bits of the id
  std::vector<uint64_t> due_;              // the connections that advance() scans
  // The connections whose parked script waits for a refusal, which ends nothing in their list.
  std::vector<uint64_t> next_turn_;
  // For each script that was redirected: how many more calls must stay before it returns.
  std::unordered_map<uint64_t, uint32_t> scripts_;
  std::unordered_set<PartitionIndex> uncertain_joins_;  // the partitions of such commands
};

}  // namespace quoris::data
