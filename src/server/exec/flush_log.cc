#include "server/exec/flush_log.h"

#include <fmt/format.h>

#include <string>

#include "access/user.h"
#include "base/text.h"
#include "server/connection/session.h"
#include "server/exec/command_reporter.h"

namespace quoris::server {

void log_flush(Runtime& runtime, CommandReporter& reporter, const Caller& caller,
               const command::Command& command, std::string_view how) {
  // A forwarded request names its user only if that user has restrictions.
  const Session* const session = caller.session();
  const access::User* const user = session != nullptr ? session->user : caller.bound_by;
  std::string who = caller.policy.is_replayed ? "the REPLICAOF link" : "an unrestricted user";
  if (user != nullptr) who = "user " + quote_for_display(user->name());
  const std::string line =
      fmt::format("{} {} by {} from {}", command.spec->name, how, who, caller.address());
  reporter.report_effect([&runtime, line] { runtime.log().write(LogLevel::notice, "{}", line); },
                         line.size());
}

}  // namespace quoris::server
