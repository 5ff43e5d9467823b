// Tracer: requests of this node's clients that TRACE runs, until it is known what became of them.
//
// begin() and end() stand around the request. What it sends to primaries in between is noted by
// sent(); each of them reports what it has seen (traced_runs.h), in a word that may get lost. The
// lines fill their place in the connection's output when all have, or when the time for it is up.
//
// While nothing is traced it costs a comparison per turn, and one per request that is sent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/member/contract/request.h"
#include "resp/reply_writer.h"
#include "server/connection/replies.h"
#include "server/routing/tracing/traced_runs.h"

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
          tell(requester, std::move(report));
        }) {}

  // --- the node that has the client
  // The session's next request is traced. REQUIRES: no other one is between begin() and end().
  void begin(const Session& session);
  // It has run or is on its way. `slot`: where the lines go.
  void end(SlotId slot);

  [[nodiscard]] bool is_between() const { return current_ != 0; }

  // The request, or a part of it, leaves for a partition's primary, which is told to report on it.
  // Returns what is to be called instead of `ended`.
  [[nodiscard]] member::Ended sent(member::Command& request, member::Ended ended);

  // A report of a node, as it has travelled.
  void on_report(std::string_view text);

  // --- the node that runs it
  [[nodiscard]] TracedRuns& runs() { return runs_; }

 private:
  struct Trace {
    SlotId slot;
    resp::Protocol protocol = resp::Protocol::resp2;
    uint64_t came_ns = 0;
    uint64_t ended_us = 0;  // end()
    uint64_t run = 0;       // of a node that runs alone
    bool has_slot = false;
    bool is_late = false;  // the time for reports is up
    size_t open = 0;       // parts without a reply
    std::vector<TracePart> parts;
  };

  [[nodiscard]] uint64_t since(const Trace& trace) const;
  void note_back(uint64_t number, size_t part);
  void tell(NodeNumber requester, TraceReport&& report);
  void take(TraceReport&& report);
  void answer_if_complete(uint64_t number);
  void answer(const Trace& trace, const std::vector<std::string>& lines);

  Runtime& runtime_;
  Storage& storage_;
  Connections& connections_;
  TracedRuns runs_;
  std::map<uint64_t, Trace> traces_;
  uint64_t last_ = 0;
  uint64_t current_ = 0;  // between begin() and end()
};

}  // namespace quoris::server
