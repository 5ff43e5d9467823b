// The parts of a backup besides its keys: functions, users and cluster-wide settings.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tools/backup/archive.h"
#include "tools/common/client.h"

namespace quoris::tools {

[[nodiscard]] Status read_libraries(Client& server, Manifest& manifest);

// Skips the settings that the server doesn't know.
[[nodiscard]] Status read_users_and_settings(Client& server,
                                             std::span<const std::string_view> settings,
                                             Manifest& manifest);

[[nodiscard]] Status write_settings(Client& server, const Manifest& manifest);

// Replaces users of the same name, and keeps the others. `own_name` is the user of the connection.
[[nodiscard]] Status write_users(Client& server, const Manifest& manifest,
                                 std::string_view own_name);

}  // namespace quoris::tools
