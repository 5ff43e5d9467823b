// The part of `quoris status` about a standby's source, and about followers.
#pragma once

#include "tools/status/findings.h"

namespace quoris::tools {

// For a standby of Quoris, this also connects to the source with the same login, to compare users.
// For any standby with followers, it asks for the source's role in the same way.
void describe_following(Client& server, const resp::Value& info, StatusFindings& report);

}  // namespace quoris::tools
