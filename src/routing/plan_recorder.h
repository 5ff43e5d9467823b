// PlanRecorder: the Driver's part in the statistics, the command logs and MONITOR.
//
// A command is recorded once. A node that runs all of it records it, as a standalone node does.
// The client's node records the others, here. See docs/internals/observability.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "routing/plan.h"

namespace quoris::server {

class CommandReporter;
class Runtime;

// Says what the Driver records of a plan's command, besides step::Reply::ran.
struct Recording {
  enum class Kind : uint8_t {
    none,
    local,  // all of it, with no duration: its requests run no command
    split,  // all of it, unless it stays one request. It lasts until its parts are answered.
    exec,   // its line in MONITOR, which follows those of its commands
  };

  Kind kind = Kind::none;
  const command::Command* command = nullptr;         // for `local` and `split`
  std::span<const std::string_view> arguments = {};  // valid until the plan has started
};

class PlanRecorder {
 public:
  // A command that was counted and shown, and whose reply is still missing.
  struct Open {
    QueuedCommand command{};
    size_t shortened_from = 0;  // see CommandLogs::Origin
  };

  PlanRecorder(Runtime& runtime, CommandReporter& reporter)
      : runtime_(runtime), reporter_(reporter) {}

  // Returns true if the node of the step's only request runs the whole command.
  [[nodiscard]] static bool is_whole(const command::Command& command, Step& first);
  // Makes the step's requests add only their time where they run.
  static void mark_parts(Step& any);

  // Counts the call, and shows it in MONITOR.
  [[nodiscard]] Open begin(const Caller& caller, const Recording& recording);
  // Records the outcome. Errorstats are the Driver's.
  void end(const Caller& caller, const Open& open, uint64_t nanoseconds, std::string_view reply);

  // Records commands that a plan has run itself.
  void record(const Caller& caller, std::span<const RanCommand> ran);
  // Shows an EXEC. It is also counted here if the plan has run its commands itself.
  void record_exec(const Caller& caller, std::span<const RanCommand> ran = {});

 private:
  void record_duration(const Caller& caller, const QueuedCommand& command, uint64_t nanoseconds,
                       size_t reply_bytes, size_t shortened_from = 0);

  Runtime& runtime_;
  CommandReporter& reporter_;
};

}  // namespace quoris::server
