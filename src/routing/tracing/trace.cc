#include "routing/tracing/trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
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
    case TraceEvent::redirected:
      return "script undone: it needs other partitions";
    case TraceEvent::outdated:
      return "not executed: a newer transaction was applied here";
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

// Returns the time that the part has spent at the other node.
uint64_t remote_time_of(const TracePart& part) {
  const auto answered = std::ranges::find(part.steps, TraceEvent::answered, &TraceStep::event);
  return answered == part.steps.end() ? 0 : answered->at_us;
}

// Estimates when the request arrived at the other node, by this node's clock.
uint64_t arrival_of(const TracePart& part) {
  const uint64_t took_us = part.back_us - part.sent_us;
  return part.sent_us + (took_us - std::min(took_us, remote_time_of(part))) / 2;
}

// The two round trips of a redirected script are measured as one. Each gets half of the network
// time.
void split_round_trips(TracePart& first, TracePart& second) {
  const uint64_t took_us = first.back_us - first.sent_us;
  const uint64_t first_us = std::min(took_us, remote_time_of(first));
  const uint64_t network_us = took_us - std::min(took_us, first_us + remote_time_of(second));
  second.back_us = first.back_us;
  second.sent_us = first.back_us = first.sent_us + first_us + network_us / 2;
}

void add_part_lines(const TracePart& part, NodeNumber self, const NameOfNode& name_of,
                    std::vector<TraceLine>& lines) {
  const bool is_here = part.to == self;
  const std::string role = part.is_sequenced
                               ? "the sequencer"
                               : fmt::format("the primary of partition {}", raw(part.partition));
  const std::string route = is_here ? "handled by this node" : "forwarded to " + name_of(part.to);
  lines.push_back({.at_us = part.sent_us, .node = name_of(self), .what = route + ", " + role});
  const uint64_t arrival_us = arrival_of(part);
  const auto add = [&](uint64_t at_us, NodeNumber node, std::string what) {
    if (what.empty()) return;
    lines.push_back({.at_us = arrival_us + at_us, .node = name_of(node), .what = std::move(what)});
  };
  for (const TraceStep& step : part.steps) {
    const bool is_arrival = step.event == TraceEvent::arrived;
    if (!is_here || !is_arrival) add(step.at_us, step.node, std::string(what_is(step.event)));
    if (!is_arrival) continue;
    for (const SequencerStep& one : part.sequenced)
      add(one.at_us, step.node, describe(one, name_of));
  }
  lines.push_back({.at_us = part.back_us, .node = name_of(self), .what = "reply received"});
}

}  // namespace

std::string encode_report(const TraceReport& report) {
  std::string bytes = encode_fields(report);
  if (!report.sequenced.empty()) append_fields(bytes, report.sequenced);
  return bytes;
}

std::optional<TraceReport> decode_report(std::string_view bytes) {
  FieldReader reader(bytes);
  TraceReport report;
  if (!reader.get(report) || (!reader.at_end() && !reader.get(report.sequenced))) {
    return std::nullopt;
  }
  return report;
}

bool TracePart::is_redirected() const {
  return std::ranges::find(steps, TraceEvent::redirected, &TraceStep::event) != steps.end();
}

std::vector<std::string> lines_of(const std::vector<TraceStep>& steps) {
  std::vector<TraceLine> lines;
  lines.reserve(steps.size());
  for (const TraceStep& step : steps) {
    lines.push_back({.at_us = step.at_us, .node = {}, .what = std::string(what_is(step.event))});
  }
  return trace_table(std::move(lines), false);
}

std::vector<std::string> lines_of(std::vector<TracePart> parts, NodeNumber self,
                                  const NameOfNode& name_of, uint64_t ended_us,
                                  std::optional<uint64_t> barrier_us,
                                  const std::vector<TraceNote>& notes) {
  const std::string here = name_of(self);
  std::vector<TraceLine> lines = {{.at_us = 0, .node = here, .what = "request received"}};
  for (const TraceNote& note : notes) {
    lines.push_back({.at_us = note.at_us, .node = here, .what = note.what});
  }
  if (barrier_us) {
    lines.push_back({.at_us = *barrier_us, .node = here, .what = "read barrier confirmed"});
  }
  if (parts.empty()) {
    lines.push_back(
        {.at_us = ended_us,
         .node = here,
         .what = barrier_us ? "answered from the local replica" : "answered by this node"});
  }
  if (parts.size() == 2 && parts[1].follows_redirect) split_round_trips(parts[0], parts[1]);
  const auto sequenced = std::stable_partition(
      parts.begin(), parts.end(), [](const TracePart& part) { return !part.is_sequenced; });
  const auto asked = static_cast<size_t>(sequenced - parts.begin());
  if (asked > kShownParts) {
    lines.push_back({.at_us = 0,
                     .node = here,
                     .what = fmt::format("{} requests are sent, the slowest {} are shown", asked,
                                         kShownParts)});
    std::ranges::stable_sort(parts.begin(), sequenced, std::greater<>(), &TracePart::back_us);
    parts.erase(parts.begin() + kShownParts, sequenced);
  }
  for (const TracePart& part : parts) add_part_lines(part, self, name_of, lines);
  return trace_table(std::move(lines), true);
}

}  // namespace quoris::server
