// The users that a start is given: `user` lines of its settings, or an ACL file.
//
// Read before anything else begins, so that a mistake in them ends the start.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

// Where `aclfile` stands. As in Redis a relative path begins at the data directory. Empty: there is
// none.
[[nodiscard]] std::string acl_path(const SettingValues& values);

using ReadFile = std::function<Result<std::string>(const std::string& path)>;

// Puts them into the settings, each as one line (access/user_lines.h).
[[nodiscard]] Status load_users(Settings& settings, const ReadFile& read);

}  // namespace quoris::server
