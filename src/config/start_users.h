// The users that a start is given: `user` lines of its settings, or an ACL file.
//
// Read before anything else begins, so that a mistake in them ends the start.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "access/user_edits.h"
#include "base/result.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

class Runtime;

// Where `aclfile` stands. As in Redis a relative path begins at the data directory. Empty: there is
// none.
[[nodiscard]] std::string acl_path(const SettingValues& values);

using ReadFile = std::function<Result<std::string>(const std::string& path)>;

// Puts them into the settings, each as one line (access/user_lines.h). The lines lack the channel
// rules that only `acl-pubsub-default` implies.
[[nodiscard]] Status load_users(Settings& settings, const ReadFile& read);

// Completes those lines. REQUIRES: `acl-pubsub-default` still has the value of the start.
[[nodiscard]] access::UserConfiguration user_configuration(const SettingValues& values);

// Returns the lines that the ACL file and the config file have for these users now. Leaves out what
// it can't read.
[[nodiscard]] std::vector<std::string> user_lines_in_files(Runtime& runtime,
                                                           const std::vector<std::string>& names);

}  // namespace quoris::server
