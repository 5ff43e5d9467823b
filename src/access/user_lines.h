// Users as lines of text, "user alice on #2bd8... ~cached:* +get", as an ACL file has them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "access/rules.h"
#include "access/user.h"
#include "base/result.h"

namespace quoris::access {

[[nodiscard]] std::string line_of(const User& user);

// The name and the rules, word by word, for a `user` line of a config file.
[[nodiscard]] std::vector<std::string> words_of(const User& user);

// Of a line that line_of() has written. The error is for people.
[[nodiscard]] Result<User, std::string> user_of_line(std::string_view line,
                                                     const RuleContext& context);

// All users of a file, called `name` in the error, which tells everything that is wrong with it in
// one line, as Redis does. Lines and comments follow base/text_file.h.
[[nodiscard]] Result<std::vector<User>, std::string> read_users(std::string_view text,
                                                                std::string_view name,
                                                                const RuleContext& context);

}  // namespace quoris::access
