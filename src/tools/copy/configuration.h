// Compares what a copy leaves behind and applications rely on: settings and users. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::tools::copying {

using ReportedSettings = std::map<std::string_view, std::string>;

struct UserDifferences {
  std::vector<std::string> warnings = {};
  // Servers rewrite the rules for commands, so different texts may mean the same.
  std::vector<std::string> notes = {};
};

// The names are literals.
[[nodiscard]] std::vector<std::string_view> compared_settings();

// Describes each setting that both sides report, and in which the target offers less.
[[nodiscard]] std::vector<std::string> compare_settings(const ReportedSettings& source,
                                                        const ReportedSettings& target);

// Takes the lines of ACL LIST. The result contains no password hash.
[[nodiscard]] UserDifferences compare_acl_lists(const std::vector<std::string>& source,
                                                const std::vector<std::string>& target);

}  // namespace quoris::tools::copying
