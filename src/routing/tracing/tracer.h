// Tracer: tracks the requests that local clients run under TRACE, until their traces are complete.
//
// begin() and end() bracket the request, and sent() records each part that goes to a primary. Each
// primary reports its steps (traced_runs.h) in a notification, which may be lost. The trace fills
// its reply slot when all reports have arrived or the wait for them times out.
//
// While nothing is traced it costs a comparison per turn, and one per request that is sent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/table_sizes.h"
#include "cluster/member/contract/request.h"
#include "resp/reply_writer.h"
#include "routing/tracing/traced_runs.h"
#include "server/connection/replies.h"

namespace quoris::server {

class Connections;
class Runtime;
class Session;
class Storage;

class Tracer {
 public:
  Tracer(Runtime& runtime, Storage& storage, Connections& connections)
      : runtime_(runtime),
        storage_(storage),
        connections_(connections),
        runs_(runtime, storage, [this](NodeNumber requester, TraceReport&& report) {
          send_report(requester, std::move(report));
        }) {}

  // --- on the client's node
  // Traces the session's next request. REQUIRES: no other request is between begin() and end().
  void begin(const Session& session);
  // Called when the request has run or was sent. `slot` is the reply slot for the trace.
  void end(SlotId slot);

  [[nodiscard]] bool is_between() const { return current_ != 0; }

  // Records that the request, or a part of it, goes to a primary, and marks it as traced. Returns
  // the callback to use instead of `ended`.
  [[nodiscard]] member::Ended sent(member::Command& request, member::Ended ended);

  // Calls `run`, which runs a request in place, and returns its result: false if a script was
  // redirected. A traced request counts as answered when nothing holds its trace any more.
  template <class Run>
  bool run_in_place(PartitionIndex partition, const Run& run) {
    if (is_between()) [[unlikely]]
      begin_in_place(partition);
    const bool has_run = run();
    if (is_between()) [[unlikely]]
      end_in_place(has_run);
    return has_run;
  }

  // Records that the request reads the local replica, after a barrier that began at `began_ns`.
  void note_local_read(uint64_t began_ns);

  // Records the end of a wait that began at `began_ns`, while the request was in the input buffer.
  void note_wait(uint64_t began_ns, std::string_view what);

  // Records the route that the request has taken.
  void note_route(std::string_view name);
  // Records a step of a held trace. Does nothing if `number` is 0.
  void note(uint64_t number, std::string_view what);

  // Keeps the current trace open until release(), for a plan that sends requests in later turns.
  // Returns the trace's number, or 0 if there is none.
  [[nodiscard]] uint64_t hold();
  void release(uint64_t number);
  // Holds the current trace until the returned callback is called, which replaces `ended`.
  [[nodiscard]] member::Ended hold_until(member::Ended ended);

  // Makes a held trace the current one again, or none if `number` is 0. Returns the previous one.
  uint64_t switch_to(uint64_t number) { return std::exchange(current_, number); }

  // Handles an encoded TraceReport from a primary.
  void on_report(std::string_view text);

  // --- on the node that runs the request
  [[nodiscard]] TracedRuns& runs() { return runs_; }

  void report_tables(TableSizes& tables) const {
    tables.add("traces", traces_.size());
    runs_.report_tables(tables);
  }

 private:
  struct InPlace {
    uint64_t run = 0;
    uint64_t before = 0;  // the partition's change count
  };

  struct Trace {
    std::optional<InPlace> in_place;  // the first part, until it is answered
    SlotId slot;
    resp::Protocol protocol = resp::Protocol::resp2;
    uint64_t came_ns = 0;
    uint64_t ended_us = 0;               // when end() was called
    uint64_t run = 0;                    // the run number; only on a standalone node
    std::optional<uint64_t> barrier_us;  // when a local read had its barrier
    bool has_slot = false;
    bool is_late = false;  // the wait for reports has timed out
    size_t open = 0;       // parts without a reply, and holds
    std::vector<TracePart> parts;
    std::vector<TraceNote> notes;
  };

  [[nodiscard]] uint64_t since(const Trace& trace) const;
  void begin_in_place(PartitionIndex partition);
  void end_in_place(bool has_run);
  void answer_in_place(Trace& trace);
  void note_back(uint64_t number, size_t part);
  void send_report(NodeNumber requester, TraceReport&& report);
  void take(TraceReport&& report);
  void answer_if_complete(uint64_t number);
  void answer(const Trace& trace, const std::vector<std::string>& lines);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  TracedRuns runs_;
  std::map<uint64_t, Trace> traces_;
  uint64_t last_ = 0;
  uint64_t current_ = 0;  // the trace between begin() and end(), or 0
};

}  // namespace quoris::server
