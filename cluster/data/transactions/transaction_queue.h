// TransactionQueue: the requests that wait at the sequencer, and the choice of the next batch.
//
// Connections take turns: the queue is sorted by round, and a connection has a few requests in
// each, whose replies can share a write to its socket. So a new connection's request waits for
// about two rounds, however deep the other pipelines are.
//
// Invariant: the requests of one connection leave the queue in the order of their arrival.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>

#include "base/key_layout.h"
#include "cluster/data/transactions/lock_set.h"
#include "cluster/data/transport/messages.h"

namespace quoris::data {

// The local replicas that a transaction needs, because it cannot fetch its values (pin_keeper.h).
struct ReplicaWait {
  std::vector<std::pair<PartitionIndex, uint64_t>> partitions;  // each with its size in bytes
  uint64_t since_us = 0;
  uint64_t retry_us = 0;       // the earliest time of the next run
  bool is_for_memory = false;  // ValueFetcher::await_unaffordable() has set `since_us`
};

// Where a request at the sequencer may run.
enum class Venue : uint8_t {
  sequencer,
  either,    // a plain command in one slot: at its primary, or beside transactions
  primary,   // such a command whose value is too large to fetch
  returned,  // such a command that is too heavy for a batch, and goes back to its coordinator
};

// A request at the sequencer: a command, a MULTI or a script.
struct Transaction {
  NodeNumber from{0};
  Request request;        // always has `retry`
  uint64_t since_us = 0;  // when its timeout began: at its arrival, or with a pending notice
  uint64_t script = 0;    // from member::Footprint
  Needs needs = {};
  ReplicaWait replica_wait = {};
  std::string reply = {};    // of the latest run
  std::string effects = {};  // of that run, if it was delegated
  unsigned timeouts = 0;     // how many of its batches have timed out
  unsigned aborts = 0;       // how many of its batches were aborted
  uint64_t trace = 0;        // from TransactionRunner::begin_trace()
  uint64_t round = 0;        // set by TransactionQueue
  uint64_t retry_us = 0;     // the earliest next attempt, if ALL lacked a replica
  Venue venue = Venue::sequencer;
  bool is_looked_up = false;
  bool has_run = false;
  bool runs_alone = false;  // a batch with this request has exceeded a limit
  bool is_cancelled = false;
  bool names_keys = false;
  bool is_splittable = false;  // from member::Footprint
  std::optional<member::TransactionFailure> failure = {};

  [[nodiscard]] std::pair<NodeNumber, uint64_t> connection() const {
    return {from, request.retry ? request.retry->connection : 0};
  }

  [[nodiscard]] size_t queued_bytes() const { return sizeof(*this) + request.content.size(); }

  [[nodiscard]] bool is_delegable() const { return venue != Venue::sequencer && !failure; }

  [[nodiscard]] bool needs_primary() const { return venue == Venue::primary && !failure; }

  [[nodiscard]] bool is_returned() const { return venue == Venue::returned && !failure; }

  void note(member::TransactionRunner& runner, member::TransactionEvent event,
            uint32_t detail = 0) const {
    if (trace != 0) [[unlikely]]
      runner.trace(trace, event, detail);
  }

  // Returns true if it is known to need keys of one slot, and no others.
  [[nodiscard]] bool is_in_one_slot(const KeyLayout& layout) const;

  // Returns true if the request would also work without the sequencer, so that
  // `transaction-size-limit` must not fail it.
  [[nodiscard]] bool is_exempt_from_limit(const KeyLayout& layout) const;

  // A batch runs at QUORUM, or at ALL.
  [[nodiscard]] Level level() const {
    return !request.is_read && request.write == Level::all ? Level::all : Level::quorum;
  }
};

using Transactions = std::list<Transaction>;

class TransactionQueue {
 public:
  void add(Transaction&& transaction);
  // Returns the requests of a batch to the front of their rounds, except for the cancelled ones.
  void put_back(Transactions& transactions);

  // Called with the requests of a batch that has been decided. New connections join the next round.
  void note_served(const Transactions& batch);

  enum class Choice : uint8_t { run, wait, drop };

  // Returns true if the batch that fill() has last begun is one of delegated commands.
  [[nodiscard]] bool is_delegating() const { return is_delegating_; }

  // Adapts the size of delegated batches, after `commands` have caused a RunBudget::load().
  void resize_delegation(size_t commands, uint32_t load);

  // Halves that size, so that new heavy commands can't abort every batch.
  void halve_delegation() { delegated_max_ = (delegated_max_ + 1) / 2; }

  // Moves requests into a batch. A request that waits holds back its connection's later ones.
  // `bytes_max` limits the requests of a delegated batch.
  template <class Choose>
  void fill(Transactions& batch, size_t bytes_max, const Choose& choose) {
    std::set<std::pair<NodeNumber, uint64_t>> held;
    merge_arrivals();
    size_t weight = 0;
    for (const Transaction& one : batch) weight += weight_of(one);
    for (auto next = waiting_.begin();
         next != waiting_.end() && has_room_in(batch, weight, bytes_max);) {
      const auto one = next++;
      const bool may_join = !held.contains(one->connection()) && fits(*one, batch);
      const Choice choice = may_join ? choose(*one) : Choice::wait;
      if (choice == Choice::wait) {
        if (keeps_order()) held.insert(one->connection());
        continue;
      }
      bytes_ -= one->queued_bytes();
      if (choice == Choice::run) {
        if (batch.empty()) is_delegating_ = begins_delegation(one);
        weight += weight_of(*one);
        batch.splice(batch.end(), waiting_, one);
      } else {
        waiting_.erase(one);
      }
    }
    if (waiting_.empty() && batch.empty()) turns_.clear();
  }

  // Removes the requests that match, and returns their number.
  template <class Predicate>
  size_t drop_if(const Predicate& matches) {
    return waiting().remove_if([&](const Transaction& one) {
      if (!matches(one)) return false;
      bytes_ -= one.queued_bytes();
      return true;
    });
  }

  [[nodiscard]] Transactions& waiting() {
    merge_arrivals();
    return waiting_;
  }

  [[nodiscard]] size_t size() const { return waiting_.size() + arrivals_.size(); }

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  // A delegated batch has two changes for each partition, so it needs many commands for each. More
  // commands hold their locks for longer.
  static constexpr size_t kDelegatedMax = 4096;

  // The round of a connection's last request, and the number of its requests in that round.
  struct Turn {
    uint64_t round = 0;
    size_t requests = 0;
  };

  // Returns about the memory that the request's locks take.
  [[nodiscard]] static size_t weight_of(const Transaction& transaction);
  [[nodiscard]] bool has_room_in(const Transactions& batch, size_t weight, size_t bytes_max) const;
  [[nodiscard]] bool fits(const Transaction& transaction, const Transactions& batch) const;
  [[nodiscard]] bool begins_delegation(Transactions::const_iterator first) const;
  [[nodiscard]] static bool keeps_order();
  void merge_arrivals();

  Transactions waiting_;
  Transactions arrivals_;  // not yet sorted into `waiting_`
  uint64_t round_ = 0;     // the latest round of which a request was served
  std::map<std::pair<NodeNumber, uint64_t>, Turn> turns_;  // those in later rounds
  size_t last_batch_size_ = 0;
  size_t delegated_max_ = kDelegatedMax;
  bool is_delegating_ = false;
  size_t bytes_ = 0;
};

}  // namespace quoris::data
