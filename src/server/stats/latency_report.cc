#include "server/stats/latency_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <span>

#include "base/append_format.h"
#include "base/assert.h"
#include "base/units.h"

namespace quoris::server {
namespace {

// --- the graph ----------------------------------------------------------------------------------

constexpr size_t kGraphColumns = 80;
constexpr size_t kGraphRows = 4;
constexpr std::string_view kTops = "_o#";  // how far a bar reaches into its uppermost row
constexpr size_t kHeights = kGraphRows * kTops.size();

// "12s", "3m", "5h", "2d".
std::string age_text(int64_t seconds) {
  if (seconds < 60) return fmt::format("{}s", seconds);
  if (seconds < 3600) return fmt::format("{}m", seconds / 60);
  if (seconds < 86400) return fmt::format("{}h", seconds / 3600);
  return fmt::format("{}d", seconds / 86400);
}

struct Range {
  uint32_t low = 0;
  uint32_t high = 0;
};

Range range_of(std::span<const LatencySample> samples) {
  Range range{.low = samples.front().latency_ms, .high = samples.front().latency_ms};
  for (const LatencySample& sample : samples) {
    range.low = std::min(range.low, sample.latency_ms);
    range.high = std::max(range.high, sample.latency_ms);
  }
  return range;
}

// 0 to kHeights - 1.
size_t height_of(const LatencySample& sample, const Range& range) {
  const uint64_t width = std::max(range.high - range.low, 1U);
  const uint64_t above = sample.latency_ms - range.low;
  return std::min<size_t>(above * kHeights / width, kHeights - 1);
}

// What a bar shows in a row; row 0 is the lowest.
char bar(size_t level, size_t row) {
  const size_t bottom = row * kTops.size();
  if (level < bottom) return ' ';
  if (level >= bottom + kTops.size()) return '|';
  return kTops[level - bottom];
}

void draw(std::string& out, std::span<const LatencySample> samples, const Range& range,
          int64_t now_s) {
  for (size_t row = kGraphRows; row-- > 0;) {
    for (const LatencySample& sample : samples) out += bar(height_of(sample, range), row);
    out += '\n';
  }
  out.append(samples.size(), ' ');
  out += '\n';
  std::vector<std::string> labels;
  size_t longest = 0;
  for (const LatencySample& sample : samples) {
    labels.push_back(age_text(now_s - sample.time_s));
    longest = std::max(longest, labels.back().size());
  }
  for (size_t line = 0; line < longest; ++line) {
    for (const std::string& label : labels) out += line < label.size() ? label[line] : ' ';
    out += '\n';
  }
}

// --- the doctor ---------------------------------------------------------------------------------
// A turn or a command above this is worth a word.
constexpr uint64_t kLongNs = 10 * kNsPerMs;

struct EventFigures {
  double mean_ms = 0;
  double deviation_ms = 0;  // mean of the distances from the mean
  double period_s = 0;      // mean time between two spikes, 0: one spike
};

EventFigures figures_of(std::span<const LatencySample> samples) {
  EventFigures figures;
  const auto count = static_cast<double>(samples.size());
  for (const LatencySample& sample : samples) figures.mean_ms += sample.latency_ms;
  figures.mean_ms /= count;
  for (const LatencySample& sample : samples) {
    figures.deviation_ms += std::abs(sample.latency_ms - figures.mean_ms);
  }
  figures.deviation_ms /= count;
  if (samples.size() > 1) {
    figures.period_s =
        static_cast<double>(samples.back().time_s - samples.front().time_s) / (count - 1);
  }
  return figures;
}

void add_events(std::string& out, const DoctorFindings& findings) {
  if (findings.threshold_ms == 0) {
    append_format(out,
                  "Spikes are not recorded: latency-monitor-threshold is 0. CONFIG SET "
                  "latency-monitor-threshold <milliseconds> turns that on.\n");
  } else if (findings.monitor.events().empty()) {
    append_format(out, "No spike of {} ms or more was seen.\n", findings.threshold_ms);
  }
  for (const auto& [event, series] : findings.monitor.events()) {
    const std::vector<LatencySample> samples = series.samples();
    const EventFigures figures = figures_of(samples);
    append_format(out, "Spikes of {}: {}, mean {:.0f} ms, mean deviation {:.0f} ms", event,
                  samples.size(), figures.mean_ms, figures.deviation_ms);
    if (figures.period_s > 0) append_format(out, ", one every {:.1f} s", figures.period_s);
    append_format(out, ", the last {} ago, the worst ever {} ms.\n",
                  age_text(findings.now_s - samples.back().time_s), series.max_ms());
  }
}

void add_loop(std::string& out, const Histogram& turns) {
  if (turns.count() == 0) return;
  append_format(out,
                "The event loop ran {} iterations; CPU time per iteration: p50 {} us, p99 {} us, "
                "p99.9 {} us, longest {} us.\n",
                turns.count(), turns.percentile(50) / kNsPerUs, turns.percentile(99) / kNsPerUs,
                turns.percentile(99.9) / kNsPerUs, turns.max() / kNsPerUs);
}

void add_commands(std::string& out, std::span<const CommandTimes> slowest) {
  for (const CommandTimes& times : slowest) {
    append_format(out, "Command {}: {} calls, p99 {} us, longest {} us.\n", times.name, times.calls,
                  times.p99_ns / kNsPerUs, times.max_ns / kNsPerUs);
  }
}

void add_advice(std::string& out, const DoctorFindings& findings) {
  const auto& events = findings.monitor.events();
  const bool slow_commands =
      events.contains("command") ||
      (!findings.slowest.empty() && findings.slowest.front().max_ns >= kLongNs);
  std::string advice;
  if (slow_commands && findings.slower_than_us < 0) {
    append_format(advice,
                  "- Some commands are slow, and the slow log, which would name them, is off: "
                  "CONFIG SET slowlog-log-slower-than 10000.\n");
  } else if (slow_commands) {
    append_format(advice,
                  "- Some commands are slow: SLOWLOG GET shows those above {} us with their "
                  "arguments.\n",
                  findings.slower_than_us);
  }
  for (const CommandTimes& times : findings.slowest) {
    if (!times.walks_keyspace || times.max_ns < kLongNs) continue;
    append_format(advice,
                  "- {} visits all keys and blocks other clients. SCAN is incremental, and UNLINK "
                  "and FLUSHALL ASYNC free memory in the background.\n",
                  times.name);
  }
  if (events.contains("fast-command")) {
    append_format(advice,
                  "- Constant-time commands were slow: the machine has too little CPU for this "
                  "process, or is swapping.\n");
  }
  if (events.contains("expire-cycle") || findings.expired_backlog > 0) {
    append_format(
        advice, "- Many keys expire at the same time ({} wait to be removed): spread their TTLs.\n",
        findings.expired_backlog);
  }
  if (findings.turns.max() >= kLongNs) {
    append_format(advice,
                  "- The longest event loop iteration took {} ms of CPU: one slow command, or many "
                  "clients' commands at once. LATENCY HISTOGRAM shows which commands are slow.\n",
                  findings.turns.max() / kNsPerMs);
  }
  if (advice.empty()) {
    out += "No action is needed.\n";
  } else {
    out += "What to do:\n";
    out += advice;
  }
}

}  // namespace

std::string latency_graph(std::string_view event, const LatencySeries& series, int64_t now_s) {
  const std::vector<LatencySample> samples = series.samples();
  QUORIS_ASSERT(!samples.empty());
  const Range range = range_of(samples);
  std::string out = fmt::format("{} - high {} ms, low {} ms (all time high {} ms)\n", event,
                                range.high, range.low, series.max_ms());
  out.append(kGraphColumns, '-');
  out += '\n';
  std::span<const LatencySample> rest(samples);
  while (!rest.empty()) {
    const size_t width = std::min(kGraphColumns, rest.size());
    draw(out, rest.first(width), range, now_s);
    rest = rest.subspan(width);
    if (!rest.empty()) out += '\n';
  }
  return out;
}

std::string latency_doctor(const DoctorFindings& findings) {
  std::string out;
  add_events(out, findings);
  add_loop(out, findings.turns);
  add_commands(out, findings.slowest);
  add_advice(out, findings);
  return out;
}

}  // namespace quoris::server
