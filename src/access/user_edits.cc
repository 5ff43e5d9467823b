#include "access/user_edits.h"

#include <algorithm>

#include "access/password.h"
#include "base/planted.h"

namespace quoris::access {
namespace {

std::string without_sanitize_flag(std::string_view text) {
  constexpr std::string_view kFlag = " sanitize-payload";
  std::string line(text);
  if (const size_t at = line.find(kFlag); at != std::string::npos) line.erase(at, kFlag.size());
  return line;
}

bool contains_tag(std::string_view tags, std::string_view tag) {
  for (size_t at = 0; at < tags.size(); at += kTagBytes) {
    if (tags.substr(at, kTagBytes) == tag) return true;
  }
  return false;
}

}  // namespace

std::string tag_of(std::string_view text) { return hash_password(text).substr(0, kTagBytes); }

bool has_tag(std::string_view tags, std::string_view text) {
  return contains_tag(tags, tag_of(text));
}

void add_tags(std::string& tags, std::string_view added, size_t bytes_max) {
  for (size_t at = 0; at < added.size() && tags.size() + kTagBytes <= bytes_max; at += kTagBytes) {
    const std::string_view tag = added.substr(at, kTagBytes);
    if (!contains_tag(tags, tag)) tags += tag;
  }
}

std::string_view name_in_user_line(std::string_view line) {
  line.remove_prefix(std::min(line.size(), std::string_view("user ").size()));
  return line.substr(0, line.find(' '));
}

const std::string* find_user_line(std::span<const std::string> lines, std::string_view name) {
  const auto found = std::ranges::find(lines, name, &name_in_user_line);
  return found == lines.end() ? nullptr : &*found;
}

bool are_same_user(std::string_view line, std::string_view other) {
  return without_sanitize_flag(line) == without_sanitize_flag(other);
}

std::string tags_of_lines(std::span<const std::string> lines) {
  std::string tags;
  for (const std::string& line : lines) tags += tag_of(without_sanitize_flag(line));
  return tags;
}

std::string tag_of_channel_default(bool opens_channels) {
  return tag_of(opens_channels ? "allchannels" : "resetchannels");
}

ConfiguredUsers configured_users_of(std::span<const std::string> lines, bool opens_channels) {
  ConfiguredUsers users{.lines = tags_of_lines(lines) + tag_of_channel_default(opens_channels)};
  for (const std::string& line : lines) users.names += tag_of(name_in_user_line(line));
  return users;
}

UserEdit edit_for_configuration(std::span<const std::string> present,
                                const UserConfiguration& configured, const ConfiguredUsers& last) {
  UserEdit edit;
  for (const std::string& line : present) {
    const std::string_view name = name_in_user_line(line);
    if (has_tag(last.names, name) && find_user_line(configured.lines, name) == nullptr &&
        !QUORIS_PLANTED("users: one that has left the configuration stays")) {
      edit.removed.emplace_back(name);
    }
  }
  const auto is_recorded = [&last](std::string_view line) {
    return has_tag(last.lines, without_sanitize_flag(line)) &&
           !QUORIS_PLANTED("users: an unchanged line undoes a command");
  };
  // A record of format 14 names no value, so it may have had either.
  const bool had_other_default =
      !contains_tag(last.lines, tag_of_channel_default(configured.opens_channels)) &&
      !QUORIS_PLANTED("users: another channel default edits all lines");
  for (size_t i = 0; i < configured.lines.size(); ++i) {
    const std::string& line = configured.lines[i];
    const std::string* const stored = find_user_line(present, name_in_user_line(line));
    const auto is_stored = [stored](std::string_view form) {
      return stored != nullptr && are_same_user(*stored, form);
    };
    if (is_recorded(line) || is_stored(line)) continue;
    const std::string& other = configured.other_lines[i];
    if (had_other_default && is_recorded(other) && !is_stored(other)) continue;
    edit.lines.push_back(line);
  }
  return edit;
}

std::vector<std::string> after_edit(std::vector<std::string> lines, const UserEdit& edit) {
  std::erase_if(lines, [&edit](const std::string& line) {
    const std::string_view name = name_in_user_line(line);
    return std::ranges::count(edit.removed, name) > 0 ||
           find_user_line(edit.lines, name) != nullptr;
  });
  lines.insert(lines.end(), edit.lines.begin(), edit.lines.end());
  return lines;
}

}  // namespace quoris::access
