#include "routing/plan_recorder.h"

#include <string>
#include <variant>
#include <vector>

#include "base/text.h"
#include "base/units.h"
#include "routing/remote_request.h"
#include "server/exec/command_reporter.h"

namespace quoris::server {
namespace {

// An open command keeps a copy of its arguments. A larger one keeps only what the logs show.
constexpr size_t kOpenCommandBytesMax = Slowlog::kArgumentsMax * Slowlog::kArgumentBytesMax;

std::span<Request> requests_in(Step& any) {
  if (auto* const send = std::get_if<step::Send>(&any)) return send->requests;
  if (auto* const read = std::get_if<step::SendSplitRead>(&any)) return read->requests;
  return {};
}

std::vector<std::string_view> views_of_queued(const QueuedCommand& command) {
  std::vector<std::string_view> words;
  words.reserve(command.lengths.size());
  command.arguments(words);
  return words;
}

}  // namespace

bool PlanRecorder::is_whole(const command::Command& command, Step& first) {
  const command::Split split = command.spec->split;
  return requests_in(first).size() == 1 && split != command::Split::scan &&
         split != command::Split::random_key;
}

void PlanRecorder::mark_parts(Step& any) {
  for (Request& request : requests_in(any)) mark_as_part(request.command.content);
}

PlanRecorder::Open PlanRecorder::begin(const Caller& caller, const Recording& recording) {
  const command::Command& command = *recording.command;
  const std::span<const std::string_view> words = recording.arguments;
  reporter_.report_call({.command = command.index});
  reporter_.report_to_monitors(caller, words);
  if (words.size() + total_length(words) <= kOpenCommandBytesMax) return {{command, words}};
  const std::vector<std::string> shown = Slowlog::shortened(words);
  const std::vector<std::string_view> views(shown.begin(), shown.end());
  return {{command, views}, encoded_request_size(words)};
}

void PlanRecorder::end(const Caller& caller, const Open& open, uint64_t nanoseconds,
                       std::string_view reply) {
  if (reply.starts_with('-')) {
    reporter_.report_call(
        {.command = open.command.command->index, .has_failed = true, .is_retry = true});
  }
  record_duration(caller, open.command, nanoseconds, reply.size(), open.shortened_from);
}

void PlanRecorder::record(const Caller& caller, std::span<const RanCommand> ran) {
  for (const RanCommand& one : ran) {
    reporter_.report_call({.command = one.command.command->index,
                           .has_failed = one.has_failed,
                           .nanoseconds = one.nanoseconds});
    reporter_.report_to_monitors(caller, views_of_queued(one.command));
    record_duration(caller, one.command, one.nanoseconds, one.reply_bytes);
  }
}

void PlanRecorder::record_exec(const Caller& caller, std::span<const RanCommand> ran) {
  static constexpr std::string_view kExec = "EXEC";
  reporter_.report_to_monitors(caller, {&kExec, 1});
  if (ran.empty()) return;
  const uint32_t exec = runtime_.commands().find_original(kExec)->index;
  uint64_t nanoseconds = 0;
  for (const RanCommand& one : ran) nanoseconds += one.nanoseconds;
  reporter_.report_call({.command = exec, .nanoseconds = nanoseconds});
  reporter_.report_latency(exec, nanoseconds);
}

void PlanRecorder::record_duration(const Caller& caller, const QueuedCommand& command,
                                   uint64_t nanoseconds, size_t reply_bytes,
                                   size_t shortened_from) {
  reporter_.report_latency(command.command->index, nanoseconds);
  const std::vector<std::string_view> words = views_of_queued(command);
  const FinishedCommand finished{
      .arguments = words, .microseconds = nanoseconds / kNsPerUs, .reply_bytes = reply_bytes};
  if (shortened_from == 0 && !CommandLogs::may_reach_threshold(runtime_.values(), finished)) return;
  reporter_.report_to_logs(finished, {.caller = caller,
                                      .shown_arguments = words,
                                      .time_us = runtime_.now_us(),
                                      .shortened_from = shortened_from});
}

}  // namespace quoris::server
