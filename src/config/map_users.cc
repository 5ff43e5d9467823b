#include "config/map_users.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "access/password.h"
#include "access/user_lines.h"
#include "base/text.h"
#include "cluster/member/member.h"
#include "cluster/topology/operator_settings.h"
#include "command/errors.h"
#include "config/command_table.h"
#include "config/declared/configured_users.h"
#include "config/declared/declaration.h"
#include "config/declared/overrides.h"
#include "config/declared/password_rotation.h"
#include "config/start_users.h"
#include "server/exec/node_context.h"
#include "view/barrier.h"
#include "view/map_changes.h"
#include "view/node_view.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

using access::name_in_user_line;
using access::User;
using topology::ClusterMap;
using topology::Setting;

using topology::kUserLines;

constexpr std::string_view kUsersTakeTooMuch =
    "ERR nothing was changed: a cluster is limited to 256 KiB of ACL rules in total";
static_assert(MapUsers::kBytesMax == size_t{256} << 10);

// Hashes the user name, because user names may contain characters that setting names may not.
std::string setting_of_user(std::string_view user) {
  constexpr size_t kDigits = 40;
  return kUserLines.of(access::hash_password(user).substr(0, kDigits)).name;
}

bool has_users(const ClusterMap& map) { return map.has(topology::kUsersSetting); }

const std::string* default_line(const ClusterMap& map) {
  return has_users(map) ? map.find_setting(setting_of_user(User::kDefaultName)) : nullptr;
}

// Returns the total size of all users' ACL lines.
size_t bytes_of_users(const ClusterMap& map) {
  size_t bytes = 0;
  for (const Setting& setting : map.settings) {
    if (kUserLines.includes(setting.name)) bytes += setting.value.size();
  }
  return bytes;
}

access::RuleContext stored_line_context() {
  return {.commands = command_table(), .skips_unknown = true};
}

bool resets_passwords(std::string_view rule) {
  return equals_ignoring_case(rule, "resetpass") || equals_ignoring_case(rule, "reset");
}

}  // namespace

bool MapUsers::can_hold(std::span<const std::string> lines) {
  size_t bytes = 0;
  for (const std::string& line : lines) {
    if (line.size() > topology::kSettingValueMax) return false;
    bytes += line.size();
  }
  return lines.size() <= kUsersMax && bytes <= kBytesMax;
}

MapUsers::MapUsers(NodeView& node, member::Member& cluster)
    : node_(node), cluster_(cluster), started_with_(user_configuration(node.runtime.values())) {
  const std::string& password = node.runtime.values().requirepass;
  if (!password.empty()) declared_password_ = access::hash_password(password);
}

void MapUsers::refresh() {
  const ClusterMap& map = cluster_.map();
  // Permissions must not change under a running command or script.
  const bool is_busy = node_.exec.scripts().is_running() || node_.storage.outbox().is_open();
  if (map.version == seen_ || is_busy) return;
  load(map, std::exchange(seen_, map.version));
}

void MapUsers::load(const ClusterMap& map, LogIndex before) {
  node_.exec.rights().set_records(
      map.get(topology::kCarriedUsersSetting).value_or(""),
      {.deletions = deletions_in(map),
       .shared_password = std::string(map.get(topology::kSharedPasswordSetting).value_or(""))});
  if (!has_users(map)) return;
  std::string lines = "\n";
  for (const Setting& setting : map.settings) {
    if (kUserLines.includes(setting.name)) lines += setting.value + '\n';
  }
  std::vector<std::string> pending = pending_passwords(map, declared_password_);
  if (lines == lines_ && pending == pending_passwords_) return;
  pending_passwords_ = std::move(pending);
  lines_ = std::move(lines);
  access::RuleContext context = node_.exec.rights().rule_context();
  context.skips_unknown = true;
  auto users = access::read_users(lines_, "the cluster map", context);
  if (!users) {
    // Keep the current users, so that an unreadable line cannot grant any permission.
    return node_.runtime.log().write(LogLevel::warning,
                                     "cluster: cannot load the updated ACL users, keeping the "
                                     "current ones: {}. Check that all nodes run the same release",
                                     users.error());
  }
  for (User& user : *users) {
    if (user.name() != User::kDefaultName || user.needs_no_password()) continue;
    for (const std::string& hash : pending_passwords_) {
      static_cast<void>(user.apply('#' + hash, context));
    }
  }
  // This node missed changes while it was down: close connections authenticated by outdated users.
  if (cluster_.is_from_before(before))
    return node_.exec.rights().begin_anew(std::move(users).value());
  node_.exec.rights().replace_all(std::move(users).value(), nullptr);
}

// --- changes -------------------------------------------------------------------------------------

bool MapUsers::may_change(ContextOf<NodeView> context) const {
  resp::ReplyWriter& reply = context.reply();
  if (!cluster_.is_member()) {
    reply.error(errors::kNewcomer);
  } else if (!context.may_block()) {
    reply.error(errors::kUsersNotInMulti);
  } else {
    return true;
  }
  return false;
}

std::vector<User> MapUsers::own_users(std::span<const std::string> named) const {
  std::vector<User> own;
  if (has_users(cluster_.map())) return own;
  for (const std::vector<std::string>& line : node_.exec.rights().config_lines()) {
    if (std::ranges::find(named, line[0]) != named.end()) continue;
    own.push_back(*node_.exec.rights().find(line[0]));
  }
  return own;
}

User MapUsers::find_in(const ClusterMap& map, std::string_view name) const {
  access::RuleContext context = node_.exec.rights().rule_context();
  User made(std::string(name), context);
  if (const std::string* const line = map.find_setting(setting_of_user(name)); line != nullptr) {
    context.skips_unknown = true;
    auto user = access::user_of_line(*line, context);
    return user ? std::move(user).value() : made;
  }
  const User* const own = node_.exec.rights().find(name);
  const bool is_own = own != nullptr && (!has_users(map) || name == User::kDefaultName);
  return is_own ? *own : made;
}

// A pending change of one user by ACL rules.
struct MapUsers::Draft {
  std::string name;
  std::vector<std::string> rules;
  std::string line{};     // the ACL line from the last time that the rules were applied
  std::string problem{};  // the error, if the user cannot be changed
};

void MapUsers::draw_up(Draft& draft, const ClusterMap& map) const {
  const std::string* const present = map.find_setting(setting_of_user(draft.name));
  User user = find_in(map, draft.name);
  const std::vector<std::string_view> words(draft.rules.begin(), draft.rules.end());
  const auto applied = user.apply_all(words, node_.exec.rights().rule_context());
  draft.line = access::line_of(user);
  if (!applied) draft.problem = "ERR " + applied.error();
  if (draft.line.size() > topology::kSettingValueMax) draft.problem = errors::kUsersTooLarge;
  const size_t others = bytes_of_users(map) - (present != nullptr ? present->size() : 0);
  if (others + draft.line.size() > kBytesMax) draft.problem = kUsersTakeTooMuch;
}

void MapUsers::apply(ContextOf<NodeView> context, std::string_view name,
                     std::span<const std::string_view> rules, std::function<void()> on_applied) {
  if (!may_change(context)) return;
  const std::vector<std::string> named = {std::string(name)};
  const std::vector<User> own = own_users(named);
  const size_t added = node_.exec.rights().find(name) == nullptr ? 1 : 0;
  if (node_.exec.rights().users().size() + added > kUsersMax) {
    return context.reply().error(errors::kUsersTooLarge);
  }
  const auto draft =
      std::make_shared<Draft>(Draft{.name = named[0], .rules = {rules.begin(), rules.end()}});
  std::vector<ChangeStep> steps;
  // The following steps are skipped if the rules are refused.
  steps.emplace_back([this, draft](const ClusterMap& map) -> std::optional<topology::MapChange> {
    draw_up(*draft, map);
    return std::nullopt;
  });
  const auto unless_refused = [&draft](ChangeStep step) -> ChangeStep {
    return [draft, step = std::move(step)](const ClusterMap& map) {
      return draft->problem.empty() ? step(map) : std::nullopt;
    };
  };
  if (name == User::kDefaultName && std::ranges::any_of(rules, &resets_passwords)) {
    steps.push_back(unless_refused([](const ClusterMap& map) {
      return record_override(map, std::array{std::string(kPasswordSetting)});
    }));
  }
  for (const User& user : own) {
    steps.push_back(unless_refused(set_to(setting_of_user(user.name()), access::line_of(user))));
  }
  steps.emplace_back([this, draft](const ClusterMap& map) -> std::optional<topology::MapChange> {
    const std::string setting = setting_of_user(draft->name);
    const std::string* const present = map.find_setting(setting);
    // A leader that failed before answering may still have committed the change.
    if (present != nullptr && *present == draft->line) return std::nullopt;
    if (draft->problem.empty()) draw_up(*draft, map);
    const bool is_so = present != nullptr && *present == draft->line;
    if (is_so || !draft->problem.empty()) return std::nullopt;
    const auto seen = present != nullptr ? std::optional(*present) : std::nullopt;
    return topology::ReplaceSetting{.name = setting, .seen = seen, .value = draft->line};
  });
  // Skipped if the change was refused, or other nodes would lose their startup users.
  steps.push_back(unless_refused(set_to(std::string(topology::kUsersSetting), "yes")));
  change_map(
      context, std::move(steps),
      [draft, on_applied = std::move(on_applied)](resp::ReplyWriter& out) {
        if (!draft->problem.empty()) return out.error(draft->problem);
        if (on_applied) on_applied();
        out.ok();
      },
      // The rules of a new user revoke nothing.
      added > 0 ? await_members(context) : await_revocation(context));
}

void MapUsers::change(ContextOf<NodeView> context, std::vector<User> changed,
                      const std::vector<std::string>& removed,
                      std::function<void(resp::ReplyWriter&)> reply,
                      std::span<const topology::SetSetting> records) {
  if (!may_change(context)) return;
  std::vector<std::string> named = removed;
  for (const User& user : changed) named.push_back(user.name());
  for (User& user : own_users(named)) changed.push_back(std::move(user));
  std::vector<ChangeStep> steps;
  std::vector<std::string> lines;
  std::map<std::string_view, size_t> all;  // the size of each user's line after the change
  for (const auto& [name, user] : node_.exec.rights().users())
    all[name] = access::line_of(*user).size();
  for (const std::string& name : removed) all.erase(name);
  for (const User& user : changed) {
    lines.push_back(access::line_of(user));
    all[user.name()] = lines.back().size();
    steps.push_back(set_to(setting_of_user(user.name()), lines.back()));
  }
  const auto is_too_long = [](const std::string& line) {
    return line.size() > topology::kSettingValueMax;
  };
  if (all.size() > kUsersMax || std::ranges::any_of(lines, is_too_long)) {
    return context.reply().error(errors::kUsersTooLarge);
  }
  size_t bytes = 0;
  for (const auto& [name, size] : all) bytes += size;
  if (bytes > kBytesMax) return context.reply().error(kUsersTakeTooMuch);
  steps.emplace_back([removed](const ClusterMap& map) {
    return store_deletions(map, deletions_after(map, removed));
  });
  const std::vector<std::string> edited = user_lines_in_files(node_.runtime, removed);
  steps.emplace_back([this, removed, edited](const ClusterMap& map) {
    return record_earlier_edits(map, started_with_, removed, edited);
  });
  for (const std::string& name : removed) {
    steps.push_back(set_to(setting_of_user(name), std::nullopt));
  }
  steps.push_back(set_to(std::string(topology::kUsersSetting), "yes"));
  for (const topology::SetSetting& record : records)
    steps.push_back(set_to(record.name, record.value));
  change_map(
      context, std::move(steps),
      [this, lines = std::move(lines), reply = std::move(reply)](resp::ReplyWriter& out) {
        // A concurrent change may have overwritten these users.
        const bool has_all = std::ranges::all_of(lines, [this](const std::string& line) {
          return lines_.find('\n' + line + '\n') != std::string::npos;
        });
        if (!has_all) return out.error(errors::kUsersChanged);
        if (reply) return reply(out);
        out.ok();
      },
      await_revocation(context));
}

bool has_default_user_in_map(NodeView& node) {
  return node.runtime.cluster() != nullptr &&
         default_line(node.runtime.cluster()->map()) != nullptr;
}

std::optional<User> default_user_in(const ClusterMap& map) {
  const std::string* const line = default_line(map);
  if (line == nullptr) return std::nullopt;
  auto user = access::user_of_line(*line, stored_line_context());
  if (!user) return std::nullopt;
  return std::move(user).value();
}

std::optional<topology::MapChange> change_default_user(const ClusterMap& map,
                                                       std::span<const std::string> rules) {
  const std::string* const line = default_line(map);
  std::optional<User> user = default_user_in(map);
  if (line == nullptr || !user) return std::nullopt;
  for (const std::string& rule : rules) static_cast<void>(user->apply(rule, stored_line_context()));
  return topology::ReplaceSetting{
      .name = setting_of_user(User::kDefaultName), .seen = *line, .value = access::line_of(*user)};
}

std::vector<std::string> user_lines_in(const ClusterMap& map) {
  std::vector<std::string> lines;
  for (const Setting& setting : map.settings) {
    if (kUserLines.includes(setting.name)) lines.push_back(setting.value);
  }
  return lines;
}

UserDeletions deletions_in(const ClusterMap& map) {
  return decode_deletions(map.get(topology::kDeletedUsersSetting).value_or(""));
}

UserDeletions deletions_after(const ClusterMap& map, std::span<const std::string> names) {
  return with_deleted(deletions_in(map), names, user_lines_in(map),
                      map.get(topology::kConfiguredUsersSetting).value_or(""));
}

std::optional<topology::MapChange> store_deletions(const ClusterMap& map,
                                                   const UserDeletions& deletions) {
  if (deletions == deletions_in(map)) return std::nullopt;
  return replace_key(map, topology::kDeletedUsersSetting, encode_deletions(deletions));
}

std::vector<topology::SetSetting> settings_for(const ClusterMap& map,
                                               const access::UserEdit& edit) {
  std::vector<topology::SetSetting> settings;
  settings.reserve(edit.removed.size() + edit.lines.size() + 1);
  for (const std::string& name : edit.removed) {
    settings.push_back({.name = setting_of_user(name), .value = std::nullopt});
  }
  for (const std::string& line : edit.lines) {
    settings.push_back({.name = setting_of_user(name_in_user_line(line)), .value = line});
  }
  if (!has_users(map) && !edit.empty()) settings.push_back(set_flag(topology::kUsersSetting));
  return settings;
}

UserComparison compare_users(const ClusterMap& map, std::span<const std::string> lines) {
  if (!has_users(map)) return {};
  const std::vector<std::string> stored_lines = user_lines_in(map);
  std::map<std::string_view, std::string_view> stored;
  for (const std::string& line : stored_lines) stored[name_in_user_line(line)] = line;
  size_t differing = 0;
  for (const std::string& line : lines) {
    const auto found = stored.extract(name_in_user_line(line));
    if (found.empty() || !access::are_same_user(found.mapped(), line)) ++differing;
  }
  stored.erase(User::kDefaultName);
  return {.differing = differing, .undeclared = stored.size()};
}

std::vector<Setting> users_to_found_with(std::span<const std::string> lines) {
  std::vector<Setting> found;
  if (lines.empty()) return found;
  found.push_back(first_setting(topology::kUsersSetting, {}));
  for (const std::string& line : lines) {
    found.push_back({.name = setting_of_user(name_in_user_line(line)), .value = line});
  }
  return found;
}

}  // namespace quoris::server
