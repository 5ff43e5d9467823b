// The settings that guard a command, such as enable-debug-command.
#pragma once

#include "server/connection/session.h"
#include "server/settings/settings.h"

namespace quoris::server {

// Whether such a setting lets this client use its command.
[[nodiscard]] inline bool is_allowed(AccessLevel level, Session& session) {
  switch (level) {
    case AccessLevel::yes:
      return true;
    case AccessLevel::local:
      return session.stream().is_local();
    case AccessLevel::no:
      break;
  }
  return false;
}

}  // namespace quoris::server
