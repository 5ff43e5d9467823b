// Host: what a script can do to the world outside of its sandbox.
//
// Implemented by src/server; in tests by a few lines.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/log.h"
#include "base/memory_guard.h"
#include "resp/reply_writer.h"

namespace quoris::script {

inline constexpr std::string_view kKilledError = "ERR Script killed by user with SCRIPT KILL...";

class Host {
 public:
  using Arguments = std::span<const std::string_view>;

  virtual ~Host() = default;

  // redis.call: runs a command that writes its reply. Returned text: it may not run, and why. The
  // arguments live as long as the call. The text kNoMemoryForCommand ends the script.
  [[nodiscard]] virtual std::string call(Arguments arguments, resp::ReplyWriter& reply) = 0;

  // redis.acl_check_cmd: whether the user may run this. Nothing: there is no such command.
  [[nodiscard]] virtual std::optional<bool> may_call(Arguments arguments) = 0;

  // redis.log.
  virtual void log(LogLevel level, std::string_view text) = 0;

  // os.clock: the CPU time of the process. Only hosts that run whole scripts need to know it.
  [[nodiscard]] virtual double cpu_seconds() { return 0; }

  // Called after the first kStepsFirst steps of the interpreter, and after those that have made
  // something large. Returns after how many steps it wants to be called again, at most kStepsMax,
  // which are some ten microseconds if they call nothing that takes longer. 0: the script has to
  // end.
  static constexpr int kStepsFirst = 100;
  static constexpr int kStepsMax = 2'000;
  [[nodiscard]] virtual int interrupt() = 0;

  // Returns the error of a script that interrupt() has ended.
  [[nodiscard]] virtual std::string_view kill_error() const { return kKilledError; }

  // Called when the script has ended with an error, before the reply is written. Returns a remark
  // to append to that error, if any.
  [[nodiscard]] virtual std::string_view on_failure(bool /*is_out_of_memory*/) { return {}; }
};

}  // namespace quoris::script
