#include "config/start_users.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "access/user_lines.h"
#include "base/assert.h"
#include "base/text.h"
#include "base/text_file.h"
#include "config/command_table.h"
#include "config/map_users.h"
#include "server/runtime/runtime.h"
#include "server/settings/config_file.h"

namespace quoris::server {

namespace {

using Users = Result<std::vector<access::User>, std::string>;

using OneUser = Result<access::User, std::string>;

access::RuleContext configured_context(bool opens_channels) {
  return {.commands = command_table(), .opens_channels = opens_channels};
}

// As in Redis a line about the default user begins with one who may do nothing.
OneUser user_of_words(const std::vector<std::string>& line, const access::RuleContext& context) {
  access::User user(line[0], context);
  std::vector<std::string_view> rules;
  if (line[0] == access::User::kDefaultName) rules.emplace_back("reset");
  rules.insert(rules.end(), line.begin() + 1, line.end());
  const auto applied = user.apply_all(rules, context);
  if (!applied) return fmt::format("user {}: {}", line[0], applied.error());
  return user;
}

Users users_of_lines(const SettingValues& values, const access::RuleContext& context) {
  std::vector<access::User> users;
  for (const std::vector<std::string>& line : values.user_lines) {
    OneUser user = user_of_words(line, context);
    if (!user) return user.error();
    users.push_back(std::move(user).value());
  }
  return users;
}

// Takes the users that one line gives with closed and with open channels. Their descriptions differ
// only in the selectors that say nothing about channels. REQUIRES: one of them is valid.
std::string line_without_implied_channels(const OneUser& closed, const OneUser& open) {
  if (!closed || !open) return access::line_of(closed ? *closed : *open);
  const std::string closed_line = access::line_of(*closed);
  const std::string open_line = access::line_of(*open);
  std::string line;
  std::string_view left = closed_line;
  std::string_view right = open_line;
  while (!left.empty()) {
    constexpr std::string_view kClosed = "resetchannels ";
    constexpr std::string_view kOpen = "&* ";
    if (left.starts_with(kClosed) && right.starts_with(kOpen)) {
      left.remove_prefix(kClosed.size());
      right.remove_prefix(kOpen.size());
    } else if (right.starts_with(left.front())) {
      line += left.front();
      left.remove_prefix(1);
      right.remove_prefix(1);
    } else {
      break;
    }
  }
  QUORIS_ASSERT(left.empty());
  return line;
}

// REQUIRES: the `user` lines and the ACL file's text are valid.
std::vector<std::string> lines_to_keep(const SettingValues& values, std::string_view file) {
  const access::RuleContext closed = configured_context(false);
  const access::RuleContext open = configured_context(true);
  std::vector<std::string> lines;
  lines.reserve(values.user_lines.size());
  for (const std::vector<std::string>& words : values.user_lines) {
    lines.push_back(
        line_without_implied_channels(user_of_words(words, closed), user_of_words(words, open)));
  }
  for (const std::string_view line : text_file::lines(file)) {
    if (text_file::is_blank_or_comment(line)) continue;
    lines.push_back(line_without_implied_channels(access::user_of_line(line, closed),
                                                  access::user_of_line(line, open)));
  }
  return lines;
}

// Wildcards count only in the file's name.
Result<std::vector<std::string>> files_matching(Disk& disk, const std::string& pattern) {
  const size_t name_at = pattern.rfind('/') + 1;
  const std::string directory = name_at == 0 ? "./" : pattern.substr(0, name_at);
  const Result<std::vector<std::string>> names = disk.list(directory);
  if (!names) return names.error();
  std::vector<std::string> paths;
  for (const std::string& name : *names) {
    if (glob_match(std::string_view(pattern).substr(name_at), name))
      paths.push_back(directory + name);
  }
  return paths;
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
  const access::RuleContext context =
      configured_context(values.acl_pubsub_default == ChannelDefault::allchannels);
  Users users = users_of_lines(values, context);
  std::string file;
  if (!path.empty()) {
    const Result<std::string> text = read(path);
    if (!text) return Error{text.error().code, "aclfile: " + text.error().message};
    file = *text;
    users = access::read_users(file, path, context);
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
  settings.set_users(lines_to_keep(values, file));
  return ok();
}

access::UserConfiguration user_configuration(const SettingValues& values) {
  const auto completed = [](const std::string& line, bool opens_channels) {
    access::RuleContext context = configured_context(opens_channels);
    context.skips_unknown = true;
    return access::line_of(access::user_of_line(line, context).value());
  };
  access::UserConfiguration users{.opens_channels =
                                      values.acl_pubsub_default == ChannelDefault::allchannels};
  for (const std::string& line : values.users) {
    users.lines.push_back(completed(line, users.opens_channels));
    users.other_lines.push_back(completed(line, !users.opens_channels));
  }
  return users;
}

std::vector<std::string> user_lines_in_files(Runtime& runtime,
                                             const std::vector<std::string>& names) {
  const access::RuleContext context =
      configured_context(runtime.values().acl_pubsub_default == ChannelDefault::allchannels);
  const ConfigFiles files{
      .read = [&runtime](const std::string& path) { return runtime.edge().read_file(path); },
      .match = std::bind_front(&files_matching, std::ref(runtime.env().disk))};
  const auto text_of = [&files](const std::string& path) {
    if (path.empty()) return std::string();
    const Result<std::string> text = files.read(path);
    return text ? *text : std::string();
  };
  std::vector<std::string> lines;
  const auto add = [&](const OneUser& user) {
    if (user && std::ranges::contains(names, user->name())) lines.push_back(access::line_of(*user));
  };
  const std::string acl_text = text_of(acl_path(runtime.values()));
  for (const std::string_view line : text_file::lines(acl_text))
    add(access::user_of_line(line, context));
  const std::string& config = runtime.settings().config_file();
  for (const Assignment& one : parse_config(text_of(config), config, files)) {
    if (one.name == "user" && !one.words.empty()) add(user_of_words(one.words, context));
  }
  return lines;
}

}  // namespace quoris::server
