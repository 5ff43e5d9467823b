// CommandReporter: reports commands to the statistics, the command logs, the samplers and MONITOR.
//
// While a run may still be undone, the reports go to a HeldStats instead. Otherwise holding costs
// one comparison per report.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "server/exec/held_stats.h"
#include "server/runtime/command_logs.h"
#include "server/runtime/runtime.h"
#include "server/stats/key_set_sampler.h"

namespace quoris::server {

class Connections;

inline void count_call(Runtime& runtime, const CountedCall& call) {
  CommandStats& stats = runtime.stats().commands[call.command];
  stats.nanoseconds += call.nanoseconds;
  if (call.has_failed) ++stats.failed;
  if (call.is_retry) return;
  ++stats.calls;
  ++runtime.stats().commands_processed;
}

inline void record_latency(Runtime& runtime, uint32_t command, uint64_t nanoseconds) {
  if (!runtime.values().latency_tracking) return;
  CommandStats& stats = runtime.stats().commands[command];
  if (!stats.latency) [[unlikely]]
    stats.latency = std::make_unique<Histogram>();
  stats.latency->record(nanoseconds);
}

// A command such as FLUSHDB runs once per partition. Returns true for each of these parts except
// that of the first partition that this node leads, so that MONITOR shows the command once.
[[nodiscard]] bool is_repeated_part(const Runtime& runtime, const Caller& caller,
                                    const command::CommandSpec& spec);

class CommandReporter {
 public:
  CommandReporter(Runtime& runtime, Connections& connections)
      : runtime_(runtime), connections_(connections) {}

  // Sends the following reports to `held`, or to their destinations if it is null. Returns the
  // previous choice.
  HeldStats* hold_in(HeldStats* held) { return std::exchange(held_, held); }

  void report_call(const CountedCall& call) {
    if (held_ != nullptr) [[unlikely]]
      return held_->add(call);
    count_call(runtime_, call);
  }

  // A held call never blocks, so HeldStats records its latency together with the call.
  void report_latency(uint32_t command, uint64_t nanoseconds) {
    if (held_ == nullptr) [[likely]]
      record_latency(runtime_, command, nanoseconds);
  }

  // Calls `effect` now, or when the run is known to count. `bytes` is the size of what it owns.
  void report_effect(std::function<void()> effect, size_t bytes);
  void report_rejected(uint32_t command);
  void report_error(std::string_view code);
  // Samples the command's keys for HOTKEYS. REQUIRES: a sample is due.
  void report_keys(const command::Command& command, std::span<const std::string_view> arguments,
                   uint64_t now_ms);
  void report_to_logs(const FinishedCommand& command, const CommandLogs::Origin& origin);
  void report_to_monitors(const Caller& caller, std::span<const std::string_view> arguments);

  [[nodiscard]] KeySetSampler& key_sets() { return key_sets_; }

  // These enclose a command or an EXEC, with all that it calls, for the sample of key sets.
  void begin_request(const Caller& caller, const command::Command& command, size_t arguments) {
    if (key_sets_.is_on()) [[unlikely]]
      draw_request(caller, command, arguments);
  }

  void end_request(const Caller& caller) {
    if (key_set_ != nullptr) [[unlikely]]
      report_key_set(caller);
  }

  // Returns null unless the running request is sampled.
  [[nodiscard]] KeySet* key_set() { return key_set_.get(); }

  // REQUIRES: key_set().
  void add_to_key_set(const Caller& caller, const command::Command& command,
                      std::span<const std::string_view> arguments);

 private:
  void draw_request(const Caller& caller, const command::Command& command, size_t arguments);
  void report_key_set(const Caller& caller);
  void report_key(std::string_view key, bool is_write, uint64_t now_ms);

  Runtime& runtime_;
  Connections& connections_;
  HeldStats* held_ = nullptr;
  std::unique_ptr<KeySet> key_set_;
  KeySetSampler key_sets_;
};

}  // namespace quoris::server
