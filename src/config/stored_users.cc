#include "config/stored_users.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/user_lines.h"
#include "base/text.h"
#include "config/command_table.h"
#include "config/declared/configured_users.h"
#include "config/deleted_users.h"
#include "config/map_users.h"
#include "config/start_users.h"
#include "persistence/identity.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

constexpr std::string_view kUsersFileKind = "users";
// A standalone node may have any number of users.
constexpr uint64_t kUsersFileBytesMax = uint64_t{1} << 32;

struct UsersFile {
  std::vector<std::string> lines{};  // the default user's too
  access::ConfiguredUsers configured{};
  std::string passwords{};
  std::string carried{};
  resp::Revocations revocations{};
};

Result<std::optional<UsersFile>> read_users_file(Disk& disk, const std::string& directory) {
  const std::string path = persistence::join(directory, persistence::kUsersName);
  const auto unreadable = [&path](Errc code, std::string_view why) {
    return Error{code, fmt::format("cannot load the stored users: {}. Restore {}, or remove it to "
                                   "start with the configured users, even revoked ones",
                                   why, path)};
  };
  const auto record = persistence::read_record(disk, path, kUsersFileKind, kUsersFileBytesMax);
  if (!record && record.error().code == Errc::not_found) return std::optional<UsersFile>();
  if (!record) return unreadable(record.error().code, record.error().message);
  const auto tags = [&record](std::string_view name) {
    const std::string* const value = record->find(name);
    return value == nullptr ? std::string() : *value;
  };
  UsersFile file{
      .configured = {.names = tags("configured-names"), .lines = tags("configured-lines")},
      .passwords = tags("configured-passwords"),
      .carried = tags("carried"),
      .revocations = {.shared_password = tags("shared-password")}};
  for (const auto& [name, value] : record->fields) {
    if (name == "deleted") {
      const size_t space = std::min(value.find(' '), value.size());
      const std::optional<uint64_t> count = parse_uint64(std::string_view(value).substr(0, space));
      if (!count) return unreadable(Errc::corrupt, "a deletion is not valid");
      file.revocations.deletions.push_back(
          {.name = value.substr(std::min(space + 1, value.size())), .count = *count});
    }
    if (name != "line") continue;
    const auto user =
        access::user_of_line(value, {.commands = command_table(), .skips_unknown = true});
    if (!user) return unreadable(Errc::corrupt, user.error());
    file.lines.push_back(value);
  }
  return std::optional(std::move(file));
}

// REQUIRES: the line is valid.
access::User user_of_stored_line(std::string_view line) {
  return access::user_of_line(line, {.commands = command_table(), .skips_unknown = true}).value();
}

access::UserEdit edit_at_start(const UsersFile& file, const SettingValues& values) {
  constexpr std::string_view kDefault = access::User::kDefaultName;
  access::UserEdit edit =
      access::edit_for_configuration(file.lines, user_configuration(values), file.configured);
  const std::string* const line = access::find_user_line(file.lines, kDefault);
  // A configured line for the default user overrides `requirepass`.
  if (line == nullptr || access::has_tag(file.passwords, values.requirepass) ||
      access::find_user_line(values.users, kDefault) != nullptr ||
      std::ranges::count(edit.removed, kDefault) > 0) {
    return edit;
  }
  access::User user = user_of_stored_line(*line);
  user.set_password(values.requirepass);
  if (access::line_of(user) != *line) edit.lines.push_back(access::line_of(user));
  return edit;
}

UserDeletions deletions_at_start(const UsersFile& file, const SettingValues& values,
                                 const access::UserEdit& edit) {
  std::vector<std::string> names = missing_users(values.users, file.lines, file.configured.names);
  names.insert(names.end(), edit.removed.begin(), edit.removed.end());
  return with_deleted(file.revocations.deletions, names, file.lines, file.configured.names);
}

}  // namespace

StoredUsers::StoredUsers(NodeView& node)
    : node_(node),
      started_with_(user_configuration(node.runtime.values())),
      configured_(access::configured_users_of(started_with_.lines, started_with_.opens_channels)),
      passwords_(access::tag_of(node.runtime.values().requirepass)),
      stored_version_(node.exec.rights().version()) {}

Status StoredUsers::load() {
  const persistence::DataDirectory* const directory = node_.storage.durability().directory();
  if (directory == nullptr) return ok();
  const auto read = read_users_file(node_.runtime.env().disk, directory->path());
  if (!read) return read.error();
  const std::optional<UsersFile>& file = *read;
  if (!file) return ok();
  Rights& rights = node_.exec.rights();
  const std::vector<std::string> configured = rights.lines();
  const access::UserEdit edit = edit_at_start(*file, node_.runtime.values());
  std::vector<access::User> users;
  for (const std::string& line : access::after_edit(file->lines, edit)) {
    users.push_back(user_of_stored_line(line));
  }
  rights.replace_all(std::move(users), nullptr);
  resp::Revocations revocations = file->revocations;
  revocations.deletions = deletions_at_start(*file, node_.runtime.values(), edit);
  rights.set_records(file->carried, revocations);
  if (!std::ranges::equal(configured, rights.lines(), &access::are_same_user)) {
    node_.runtime.log().write(
        LogLevel::notice, "the users differ from the configured ones, by changes that {} records",
        persistence::join(directory->path(), persistence::kUsersName));
  }
  has_file_ = true;
  stored_version_ = rights.version();
  is_outdated_ = !edit.empty() || file->configured != configured_ ||
                 file->passwords != passwords_ ||
                 revocations.deletions != file->revocations.deletions;
  node_.storage.durability().files().keep(persistence::kUsersName, [this] { return write(); });
  // After an error, the next start makes the same edit.
  static_cast<void>(store());
  return ok();
}

Status StoredUsers::write() {
  const Rights& rights = node_.exec.rights();
  persistence::Record record;
  record.add("configured-names", configured_.names);
  record.add("configured-lines", configured_.lines);
  record.add("configured-passwords", passwords_);
  record.add("carried", rights.carried());
  const resp::Revocations revocations = rights.revocations();
  record.add("shared-password", revocations.shared_password);
  for (const resp::UserDeletion& deletion : revocations.deletions) {
    record.add("deleted", fmt::format("{} {}", deletion.count, deletion.name));
  }
  for (std::string& line : rights.lines()) record.add("line", std::move(line));
  return persistence::replace_record(node_.runtime.env().disk,
                                     node_.storage.durability().directory()->path(),
                                     persistence::kUsersName, kUsersFileKind, record);
}

Status StoredUsers::store() {
  const uint64_t version = node_.exec.rights().version();
  if (std::exchange(stored_version_, version) != version) is_outdated_ = true;
  if (!is_outdated_ || node_.storage.durability().directory() == nullptr) return ok();
  if (Status written = write(); !written) return written;
  is_outdated_ = false;
  has_file_ = true;
  node_.storage.durability().files().keep(persistence::kUsersName, [this] { return write(); });
  return ok();
}

void StoredUsers::note_deletion(const std::vector<std::string>& names) {
  Rights& rights = node_.exec.rights();
  resp::Revocations revocations = rights.revocations();
  revocations.deletions =
      with_deleted(std::move(revocations.deletions), names, rights.lines(), configured_.names);
  rights.set_records(rights.carried(), revocations);
  // A line that was edited before the deletion must not undo it.
  const std::vector<std::string> edited = user_lines_in_files(node_.runtime, names);
  access::add_tags(configured_.lines, access::tags_of_lines(edited), kUsersFileBytesMax);
  is_outdated_ = is_outdated_ || !edited.empty();
}

void StoredUsers::note_acl_file(std::span<const std::string> lines) {
  configured_ =
      access::configured_users_of(lines, node_.exec.rights().rule_context().opens_channels);
  is_outdated_ = is_outdated_ || has_file_;
}

// Flags and variables override the config file, so the next start may have either version. But a
// start with a password never leaves the node open.
void StoredUsers::note_config_rewrite() {
  const SettingValues& values = node_.runtime.values();
  passwords_.resize(values.requirepass.empty() ? 0 : access::kTagBytes);
  passwords_ += access::tag_of(values.requirepass);
  if (values.aclfile.empty()) {
    std::vector<std::string> lines = started_with_.lines;
    for (const std::vector<std::string>& words : node_.exec.rights().config_lines()) {
      lines.push_back(access::line_of(*node_.exec.rights().find(words.front())));
    }
    configured_ = access::configured_users_of(lines, started_with_.opens_channels);
  }
  is_outdated_ = is_outdated_ || has_file_;
}

void StoredUsers::tick() {
  // The directory may be another node's by now.
  if (is_outdated_ && node_.storage.durability().directory() != nullptr &&
      node_.storage.durability().files().check()) {
    static_cast<void>(store());
  }
}

Result<std::optional<UsersAtStart>> stored_users_at_start(Disk& disk, const SettingValues& values) {
  const auto read = read_users_file(disk, values.data_dir);
  if (!read) return read.error();
  const std::optional<UsersFile>& file = *read;
  if (!file) return std::optional<UsersAtStart>();
  const access::UserEdit edit = edit_at_start(*file, values);
  UsersAtStart users{.lines = access::after_edit(file->lines, edit),
                     .deletions = encode_deletions(deletions_at_start(*file, values, edit))};
  access::User plain = access::User::make_default({.commands = command_table()});
  plain.set_password(values.requirepass);
  std::erase(users.lines, access::line_of(plain));
  return std::optional(std::move(users));
}

Result<UserChanges> users_changed_by_start(Disk& disk, const SettingValues& values,
                                           const topology::ClusterMap* map) {
  std::vector<std::string> present;
  access::UserEdit edit;
  if (map != nullptr) {
    present = user_lines_in(*map);
    edit = pending_user_edit(*map, user_configuration(values));
  } else {
    const auto read = read_users_file(disk, values.data_dir);
    if (!read) return read.error();
    if (const std::optional<UsersFile>& file = *read) {
      present = file->lines;
      edit = edit_at_start(*file, values);
    }
  }
  UserChanges changes{.removed = std::move(edit.removed)};
  for (const std::string& line : edit.lines) {
    const std::string_view name = access::name_in_user_line(line);
    const bool exists =
        name == access::User::kDefaultName || access::find_user_line(present, name) != nullptr;
    (exists ? changes.changed : changes.added).emplace_back(name);
  }
  return changes;
}

}  // namespace quoris::server
