#include "config/start_users.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "access/user_lines.h"
#include "config/command_table.h"
#include "config/map_users.h"

namespace quoris::server {

namespace {

using Users = Result<std::vector<access::User>, std::string>;

// As in Redis a line about the default user begins with one who may do nothing.
Users users_of_lines(const SettingValues& values, const access::RuleContext& context) {
  std::vector<access::User> users;
  for (const std::vector<std::string>& line : values.user_lines) {
    access::User user(line[0], context);
    std::vector<std::string_view> rules;
    if (line[0] == access::User::kDefaultName) rules.emplace_back("reset");
    rules.insert(rules.end(), line.begin() + 1, line.end());
    const auto applied = user.apply_all(rules, context);
    if (!applied) return fmt::format("user {}: {}", line[0], applied.error());
    users.push_back(std::move(user));
  }
  return users;
}

}  // namespace

std::string acl_path(const SettingValues& values) {
  if (values.aclfile.empty() || values.aclfile.starts_with('/')) return values.aclfile;
  return fmt::format("{}/{}", values.data_dir, values.aclfile);
}

Status load_users(Settings& settings, const ReadFile& read) {
  const SettingValues& values = settings.values();
  const std::string path = acl_path(values);
  if (!path.empty() && !values.user_lines.empty()) {
    return Error{Errc::invalid_argument,
                 "users are defined both in the settings (user) and in an ACL file (aclfile): use "
                 "only one of them"};
  }
  const access::RuleContext context{
      .commands = command_table(),
      .opens_channels = values.acl_pubsub_default == ChannelDefault::allchannels};
  Users users = users_of_lines(values, context);
  if (!path.empty()) {
    const Result<std::string> text = read(path);
    if (!text) return Error{text.error().code, "aclfile: " + text.error().message};
    users = access::read_users(*text, path, context);
  }
  if (!users) return Error{Errc::invalid_argument, users.error()};
  const bool has_default =
      std::ranges::count(*users, access::User::kDefaultName, &access::User::name) > 0;
  if (!path.empty() && !has_default && values.requirepass.empty()) {
    return Error{
        Errc::invalid_argument,
        fmt::format(
            "the ACL file {} {}, so it would leave the default user without a password and with "
            "all permissions. Define "
            "that user, or set requirepass",
            path, users->empty() ? "has no users" : "has no line for the default user")};
  }
  std::vector<std::string> lines;
  for (const access::User& user : *users) lines.push_back(access::line_of(user));
  if (values.cluster_port != 0) {
    const auto is_too_long = [](const std::string& line) {
      return line.size() > topology::kSettingValueMax;
    };
    if (lines.size() > MapUsers::kUsersMax || std::ranges::any_of(lines, is_too_long)) {
      return Error{Errc::limit_exceeded,
                   "a cluster is limited to 500 users, with 4 KiB of rules each"};
    }
    size_t bytes = 0;
    for (const std::string& line : lines) bytes += line.size();
    if (bytes > MapUsers::kBytesMax) {
      return Error{Errc::limit_exceeded, "a cluster is limited to 256 KiB of ACL rules in total"};
    }
  }
  settings.set_users(std::move(lines));
  return ok();
}

}  // namespace quoris::server
