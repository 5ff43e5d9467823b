// TracedRuns: records the log and replica progress of traced requests that run on this node.
//
// poll() polls the log and the replicas in each turn while a run is open, so untraced requests cost
// nothing. A run ends when its reply is sent, its change is as durable as required, and all
// replicas have the change; or when it times out.
//
// Limit: kRunsMax runs at a time. Further requests are not reported.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/table_sizes.h"
#include "persistence/log_position.h"
#include "routing/tracing/trace.h"

namespace quoris::server {

class Runtime;
class Storage;

class TracedRuns {
 public:
  static constexpr size_t kRunsMax = 1024;

  // Receives the finished report. `requester` is the node that the client is connected to.
  using Ended = std::function<void(NodeNumber requester, TraceReport&& report)>;

  TracedRuns(Runtime& runtime, Storage& storage, Ended ended)
      : runtime_(runtime), storage_(storage), ended_(std::move(ended)) {}

  // Called when a request begins to run. `partition` is empty on a standalone node. Returns the
  // run's number, or 0 if there are too many runs.
  [[nodiscard]] uint64_t begin(NodeNumber requester, uint64_t trace,
                               std::optional<PartitionIndex> partition);
  // Called when the traced request `run` has executed. `has_changed` is true if it changed data.
  void end(uint64_t run, bool has_changed, TraceEvent event = TraceEvent::ended);

  // Like begin(), for a transaction that enters the sequencer's queue. Instead of end(), its last
  // event ends it.
  [[nodiscard]] uint64_t begin_sequenced(NodeNumber requester, uint64_t trace);
  // `detail` is as in member::TransactionRunner::trace().
  void note_sequenced(uint64_t run, member::TransactionEvent event, uint32_t detail);

  // Returns and clears the id of the traced request that last finished executing; 0 if none has.
  [[nodiscard]] uint64_t take_last() { return std::exchange(ended_last_, 0); }

  // Called when the reply is sent to the requester. A standalone node infers this from its log.
  void note_answered(uint64_t run);

  [[nodiscard]] bool empty() const { return runs_.empty(); }

  // Called at the end of a turn, when the turn's changes have their log positions.
  void end_turn();
  void poll();

  void report_tables(TableSizes& tables) const { tables.add("traced_runs", runs_.size()); }

 private:
  using Position = persistence::LogPosition;

  struct Run {
    NodeNumber requester{0};
    std::optional<PartitionIndex> partition;
    uint64_t came_ns = 0;
    bool has_ended = false;
    bool has_changed = false;
    bool is_answered = false;
    bool was_answered = false;  // is_answered as of the previous timer check
    bool is_written = false;
    bool is_synced = false;
    unsigned patience = 0;  // periods of Timing::trace_replica_wait_us that have passed
    uint64_t change = 0;    // the partition's change count after the request
    std::optional<Position> log_end;
    std::vector<NodeNumber> replicas;  // replicas that still lack the change
    TraceReport report;
    SequencerSteps sequenced;
  };

  using Runs = std::map<uint64_t, Run>;

  // Returns this node's number, or 0 on a standalone node.
  [[nodiscard]] NodeNumber self() const;
  void wait_for(uint64_t number);
  [[nodiscard]] uint64_t since(const Run& run) const;
  // Starts to follow the log and the replicas.
  void follow(Run& run, bool has_changed);
  void add(Run& run, TraceEvent event, NodeNumber node);
  void add(Run& run, TraceEvent event);
  void poll_log(Run& run);
  void poll_replicas(Run& run);
  [[nodiscard]] bool is_complete(const Run& run) const;
  void finish(Runs::iterator run);

  Runtime& runtime_;
  Storage& storage_;
  Ended ended_;
  Runs runs_;
  uint64_t last_ = 0;
  uint64_t ended_last_ = 0;
};

}  // namespace quoris::server
