// Rewrites a request for a receiver that can't get its scripts as attachments. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/attachment.h"

namespace quoris::server {

// Returns the RemoteRequest with EVAL and the script's body in place of each EVALSHA whose script
// is among `scripts`. Everything else stays as it is.
[[nodiscard]] std::string inline_scripts(std::string_view content, const Attachments& scripts);

}  // namespace quoris::server
