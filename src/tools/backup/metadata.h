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

// Replaces users of the same name, deletes those that the backup has as deleted, and keeps the
// others. A user that was deleted at the target stays deleted. `own_name` is the user of the
// connection. Prints what it has done.
[[nodiscard]] Status write_users(Client& server, const Manifest& manifest,
                                 std::string_view own_name, const LineSink& print);

}  // namespace quoris::tools
