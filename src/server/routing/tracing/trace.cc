#include "server/routing/tracing/trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/stats/text_table.h"

namespace quoris::server {

namespace {

// A trace shows only this many of a request's parts, the slowest, to keep the output readable.
constexpr size_t kShownParts = 3;

struct TraceLine {
  uint64_t at_us = 0;
  std::string node;
  std::string what;
};

std::string_view what_is(TraceEvent event) {
  switch (event) {
    case TraceEvent::arrived:
      return "request received";
    case TraceEvent::began:
      return "execution started";
    case TraceEvent::ended:
      return "execution finished";
    case TraceEvent::written:
      return "change written to the log";
    case TraceEvent::synced:
      return "log fsynced";
    case TraceEvent::copied:
      return "replica acknowledged";
    case TraceEvent::answered:
      return "reply sent";
    case TraceEvent::awaited:
      return "replica has not acknowledged yet";
  }
  return {};
}

std::vector<std::string> trace_table(std::vector<TraceLine> lines, bool shows_nodes) {
  std::ranges::stable_sort(lines, {}, &TraceLine::at_us);
  constexpr std::string_view kTimeHead = "MICROSECONDS";
  std::vector<std::vector<std::string>> rows;
  const auto add = [&](std::string time, std::string node, std::string what) {
    std::vector<std::string>& row = rows.emplace_back();
    row.push_back(fmt::format("{:>{}}", time, kTimeHead.size()));
    if (shows_nodes) row.push_back(std::move(node));
    row.push_back(std::move(what));
  };
  add(std::string(kTimeHead), "NODE", "WHAT");
  for (TraceLine& line : lines) {
    add(std::to_string(line.at_us), std::move(line.node), std::move(line.what));
  }
  return align_columns(rows, rows.front().size());
}

// Estimates when the request arrived at the other node, by this node's clock.
uint64_t arrival_of(const TracePart& part) {
  uint64_t answered_us = 0;
  for (const TraceStep& step : part.steps) {
    if (step.event == TraceEvent::answered) answered_us = step.at_us;
  }
  const uint64_t took_us = part.back_us - part.sent_us;
  return part.sent_us + (took_us - std::min(took_us, answered_us)) / 2;
}

}  // namespace

std::vector<std::string> lines_of(const std::vector<TraceStep>& steps) {
  std::vector<TraceLine> lines;
  lines.reserve(steps.size());
  for (const TraceStep& step : steps) {
    lines.push_back({.at_us = step.at_us, .node = {}, .what = std::string(what_is(step.event))});
  }
  return trace_table(std::move(lines), false);
}

std::vector<std::string> lines_of(std::vector<TracePart> parts, NodeNumber self,
                                  const NameOfNode& name_of, uint64_t ended_us) {
  const std::string here = name_of(self);
  std::vector<TraceLine> lines = {{.at_us = 0, .node = here, .what = "request received"}};
  if (parts.empty()) {
    lines.push_back({.at_us = ended_us, .node = here, .what = "answered by this node"});
  }
  if (parts.size() > kShownParts) {
    lines.push_back({.at_us = 0,
                     .node = here,
                     .what = fmt::format("{} partitions are asked, the slowest {} are shown",
                                         parts.size(), kShownParts)});
    std::ranges::stable_sort(parts, std::greater<>(), &TracePart::back_us);
    parts.resize(kShownParts);
  }
  for (const TracePart& part : parts) {
    const bool is_here = part.to == self;
    lines.push_back({.at_us = part.sent_us,
                     .node = here,
                     .what = fmt::format("{} the primary of partition {}",
                                         is_here ? "handled by this node,"
                                                 : "forwarded to " + name_of(part.to) + ",",
                                         raw(part.partition))});
    const uint64_t arrival_us = arrival_of(part);
    for (const TraceStep& step : part.steps) {
      const std::string_view what = what_is(step.event);
      if (what.empty() || (is_here && step.event == TraceEvent::arrived)) continue;
      lines.push_back({.at_us = arrival_us + step.at_us,
                       .node = name_of(step.node),
                       .what = std::string(what)});
    }
    lines.push_back({.at_us = part.back_us, .node = here, .what = "reply received"});
  }
  return trace_table(std::move(lines), true);
}

}  // namespace quoris::server
