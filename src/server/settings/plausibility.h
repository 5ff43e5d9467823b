// Finds values that are valid, but can't be what the operator meant. They never prevent a start,
// because earlier releases accepted them. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "server/settings/settings.h"

namespace quoris::server {

// Fails if no node or client could connect to `announce-host`.
[[nodiscard]] Status check_announce_host(const SettingValues& values);

[[nodiscard]] std::vector<std::string> memory_warnings(const SettingValues& values);

}  // namespace quoris::server
