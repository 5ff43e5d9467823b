// The output of TRACE: the steps of a request, with their times.
//
// A request goes to the primaries of its keys, and each runs its part. Each node reports its steps
// by its own clock, in microseconds since the request arrived there. Network time is the round trip
// that the requesting node measured, minus the time spent at the primary, half for each direction.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "routing/tracing/sequencer_steps.h"

namespace quoris::server {

// A step of a request. Values are sent between nodes: append only. TRACE omits unknown events.
enum class TraceEvent : uint8_t {
  arrived = 1,
  began = 2,
  ended = 3,
  written = 4,   // the change is in the log
  synced = 5,    // the change is fsynced
  copied = 6,    // the replica on `node` has the change
  answered = 7,  // the reply is sent
  awaited = 8,   // the replica on `node` still lacked the change when the trace ended
  // These two replace `ended` if the request goes on to the sequencer.
  redirected = 9,  // a script needs another partition
  outdated = 10,   // a split read could see half of a transaction
};

struct TraceStep {
  TraceEvent event = TraceEvent::arrived;
  NodeNumber node{0};
  uint64_t at_us = 0;

  static constexpr FieldList<&TraceStep::event, &TraceStep::node, &TraceStep::at_us> kFields{};
};

// The steps recorded by the node that ran a request. Sent between nodes.
struct TraceReport {
  uint64_t trace = 0;  // the trace number on the requesting node
  PartitionIndex partition{0};
  std::vector<TraceStep> steps;
  // Only in a report of the sequencer. Encoded after the fields.
  std::vector<SequencerStep> sequenced = {};

  static constexpr FieldList<&TraceReport::trace, &TraceReport::partition, &TraceReport::steps>
      kFields{};
};

[[nodiscard]] std::string encode_report(const TraceReport& report);
[[nodiscard]] std::optional<TraceReport> decode_report(std::string_view bytes);

// The part of a traced request that went to one partition or to the sequencer, as seen by the
// client's node.
struct TracePart {
  PartitionIndex partition{0};
  NodeNumber to{0};
  uint64_t sent_us = 0;
  uint64_t back_us = 0;
  std::vector<TraceStep> steps;  // from the primary's report; empty if none arrived
  bool is_sequenced = false;
  bool follows_redirect = false;  // its times are part of those of the previous part
  std::vector<SequencerStep> sequenced = {};

  [[nodiscard]] bool is_redirected() const;
};

// A step on the client's node.
struct TraceNote {
  uint64_t at_us = 0;
  std::string what;
};

// Formats the trace of a request that ran on a standalone node.
[[nodiscard]] std::vector<std::string> lines_of(const std::vector<TraceStep>& steps);

// Formats the trace of a cluster request, showing only the slowest parts if there are many. `self`
// is the requesting node. A request without parts was answered there, at `ended_us`. If it
// has read the local replica, `barrier_us` is the end of its wait.
[[nodiscard]] std::vector<std::string> lines_of(std::vector<TracePart> parts, NodeNumber self,
                                                const NameOfNode& name_of, uint64_t ended_us,
                                                std::optional<uint64_t> barrier_us = {},
                                                const std::vector<TraceNote>& notes = {});

}  // namespace quoris::server
