// Custom settings about who may do what: `user` and `rename-command` (special_settings.h).
#include <algorithm>

#include "access/user.h"
#include "base/join_strings.h"
#include "base/text.h"
#include "command/table.h"
#include "server/settings/settings_table.h"
#include "server/settings/special_settings.h"

namespace quoris::server::special {
namespace {

std::string line_of_words(std::span<const std::string> words) {
  std::string line;
  for (const std::string& word : words) line += (line.empty() ? "" : " ") + shown_word(word);
  return line;
}

}  // namespace

// --- user ----------------------------------------------------------------------------------------

Outcome parse_user(SettingValues& values, const Custom::Input& input) {
  if (input.words.empty()) return Done{};
  const std::string& name = input.words[0];
  if (access::has_space_or_zero(name)) return std::string("Spaces not allowed in ACL usernames");
  const auto is_same = [&name](const auto& line) { return line[0] == name; };
  if (std::ranges::any_of(values.user_lines, is_same)) {
    return std::string("Duplicate user found. A user can only be defined once in config files");
  }
  // What channels are open from the beginning may be said further down: that is looked at later.
  const access::RuleContext context{.commands = *input.commands};
  const std::vector<std::string_view> rules(input.words.begin() + 1, input.words.end());
  const auto applied = access::User(name, context).apply_all(rules, context);
  if (!applied) return applied.error();
  values.user_lines.emplace_back(input.words.begin(), input.words.end());
  return Done{};
}

std::string format_users(const SettingValues& values) {
  return join_strings(user_lines(values), "; ");
}

std::vector<std::string> user_lines(const SettingValues& values) {
  std::vector<std::string> lines;
  lines.reserve(values.user_lines.size());
  for (const auto& words : values.user_lines) lines.push_back(line_of_words(words));
  return lines;
}

// --- rename-command ------------------------------------------------------------------------------

Outcome parse_renamed(SettingValues& values, const Custom::Input& input) {
  if (input.words.empty()) return Done{};
  if (input.words.size() != 2) return std::string("wrong number of arguments");
  const std::string& name = input.words[0];
  const std::string& other = input.words[1];
  const command::CommandTable& table = *input.commands;
  const command::Command* const command = table.find_original(name);
  if (command == nullptr && access::is_only_in_redis(name)) return Done{};
  const auto is_renamed = [&](const auto& each) { return table.find(each.first) == command; };
  if (command == nullptr || command->parent != nullptr ||
      std::ranges::any_of(values.renamed_commands, is_renamed)) {
    return std::string("No such command in rename-command");
  }
  if (equals_ignoring_case(name, other)) return Done{};
  const auto is_taken = [&](const auto& each) { return equals_ignoring_case(each.second, other); };
  if (!other.empty() &&
      (!table.may_rename_to(other) || std::ranges::any_of(values.renamed_commands, is_taken))) {
    return std::string("Target command name already exists");
  }
  values.renamed_commands.emplace_back(name, other);
  return Done{};
}

std::string format_renamed(const SettingValues& values) {
  return join_strings(renamed_lines(values), "; ");
}

std::vector<std::string> renamed_lines(const SettingValues& values) {
  std::vector<std::string> lines;
  lines.reserve(values.renamed_commands.size());
  for (const auto& [name, other] : values.renamed_commands) {
    lines.push_back(shown_word(name) + " " + shown_word(other));
  }
  return lines;
}

}  // namespace quoris::server::special
