// What TRACE shows: what became of a request, and when.
//
// A request goes to the primaries of its keys, each of which runs its part of it. Each node tells
// what it has seen by its own clock, as microseconds since the request came there. The way between
// two nodes is what is left of the time that the asking node has measured; half of it is taken for
// each direction.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::server {

// Ordinals are on the wire: append only. One that is not known is not shown.
enum class TraceEvent : uint8_t {
  arrived = 1,
  began = 2,
  ended = 3,
  written = 4,   // the change is in the log
  synced = 5,    // a power cut doesn't take it from there
  copied = 6,    // the copy of `node` has the change
  answered = 7,  // the reply leaves
  awaited = 8,   // the copy of `node` has not got it by then
};

struct TraceStep {
  TraceEvent event = TraceEvent::arrived;
  NodeNumber node{0};
  uint64_t at_us = 0;

  static constexpr FieldList<&TraceStep::event, &TraceStep::node, &TraceStep::at_us> kFields{};
};

// What the node that ran a request has seen of it. Sent between nodes.
struct TraceReport {
  uint64_t trace = 0;  // the asking node's number
  PartitionIndex partition{0};
  std::vector<TraceStep> steps;

  static constexpr FieldList<&TraceReport::trace, &TraceReport::partition, &TraceReport::steps>
      kFields{};
};

// A part of a request, as the asking node sees it.
struct TracePart {
  PartitionIndex partition{0};
  NodeNumber to{0};
  uint64_t sent_us = 0;
  uint64_t back_us = 0;
  std::vector<TraceStep> steps;  // of its report; none: there was no report
};

using NameOfNode = std::function<std::string(NodeNumber)>;

// A request that this node ran by itself.
[[nodiscard]] std::vector<std::string> lines_of(const std::vector<TraceStep>& steps);

// Of many parts those that took longest are shown. `self`: the asking node. A request without parts
// was answered there, at `ended_us`.
[[nodiscard]] std::vector<std::string> lines_of(std::vector<TracePart> parts, NodeNumber self,
                                                const NameOfNode& name_of, uint64_t ended_us);

}  // namespace quoris::server
