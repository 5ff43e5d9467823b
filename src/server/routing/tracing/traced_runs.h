// TracedRuns: what this node sees of traced requests that run here: its log, and the copies.
//
// Nobody tells it of either: look() compares where they stand, in each turn while there is a run,
// so that other requests cost nothing. A run ends when its reply has left, the log has what it
// waited for, and all copies have the change; or when the time for them is up.
//
// Limit: kRunsMax runs; of others nothing is told.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "persistence/log_position.h"
#include "server/routing/tracing/trace.h"

namespace quoris::server {

class Runtime;
class Storage;

class TracedRuns {
 public:
  static constexpr size_t kRunsMax = 1024;

  // Gets what was seen. `asker`: the node that has the client.
  using Ended = std::function<void(NodeNumber requester, TraceReport&& report)>;

  TracedRuns(Runtime& runtime, Storage& storage, Ended ended)
      : runtime_(runtime), storage_(storage), ended_(std::move(ended)) {}

  // A request begins to run. `partition`: nothing on a node that runs alone. Returns the run's
  // number; 0: there are too many.
  [[nodiscard]] uint64_t begin(NodeNumber requester, uint64_t trace,
                               std::optional<PartitionIndex> partition);
  // It has run. `has_changed`: data.
  void end(uint64_t run, bool has_changed);

  // The number of the run that ended last, once. 0: none has since.
  [[nodiscard]] uint64_t take_last() { return std::exchange(ended_last_, 0); }

  // Its reply leaves for the asker. On a node that runs alone that follows from the log.
  void note_answered(uint64_t run);

  [[nodiscard]] bool empty() const { return runs_.empty(); }

  // What was appended in the turn has its place in the log.
  void end_turn();
  void look();

 private:
  using Position = persistence::LogPosition;

  struct Run {
    NodeNumber requester{0};
    std::optional<PartitionIndex> partition;
    uint64_t came_ns = 0;
    bool has_ended = false;
    bool has_changed = false;
    bool is_answered = false;
    bool was_answered = false;  // kPatienceUs ago
    bool is_written = false;
    bool is_synced = false;
    unsigned patience = 0;  // in kPatienceUs
    uint64_t change = 0;    // number of the last one of the partition
    std::optional<Position> log_end;
    std::vector<NodeNumber> replicas;  // that don't have the change
    TraceReport report;
  };

  using Runs = std::map<uint64_t, Run>;

  // This node; 0 if it runs alone.
  [[nodiscard]] NodeNumber self() const;
  void wait_for(uint64_t number);
  void add(Run& run, TraceEvent event, NodeNumber node);
  void add(Run& run, TraceEvent event);
  void look_at_log(Run& run);
  void look_at_copies(Run& run);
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
