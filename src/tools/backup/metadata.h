// The parts of a backup besides its keys: functions, users and cluster-wide settings.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/backup/archive.h"
#include "tools/common/client.h"

namespace quoris::tools {

[[nodiscard]] Status read_libraries(Client& server, Manifest& manifest);

// Returns them in the form of Manifest. Skips those that the server doesn't know.
[[nodiscard]] Result<std::vector<std::string>> read_settings(
    Client& server, std::span<const std::string_view> names);

[[nodiscard]] Status read_users_and_settings(Client& server,
                                             std::span<const std::string_view> settings,
                                             Manifest& manifest);

[[nodiscard]] Status write_settings(Client& server, const Manifest& manifest);

// Replaces users of the same name, deletes those that the backup has as deleted, and keeps the
// others. A user that was deleted at the target stays deleted. `own_name` is the user of the
// connection. Prints what it has done.
[[nodiscard]] Status write_users(Client& server, const Manifest& manifest,
                                 std::string_view own_name, const LineSink& print);

[[nodiscard]] Result<bool> has_keys(Client& server);

// Records in a Quoris server that it has this state of a backup, whole and with nothing else.
[[nodiscard]] Status write_restored_state(Client& server, const std::string& state);

// Returns that state, or an empty string if there is none or the server has lost its keys since.
// `replication` is its INFO.
[[nodiscard]] Result<std::string> read_restored_state(Client& server,
                                                      const resp::Value& replication);

}  // namespace quoris::tools
