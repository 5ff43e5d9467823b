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

}  // namespace

std::string tag_of(std::string_view text) { return hash_password(text).substr(0, kTagBytes); }

bool has_tag(std::string_view tags, std::string_view text) {
  const std::string tag = tag_of(text);
  for (size_t at = 0; at < tags.size(); at += kTagBytes) {
    if (tags.substr(at, kTagBytes) == tag) return true;
  }
  return false;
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

ConfiguredUsers configured_users_of(std::span<const std::string> lines) {
  ConfiguredUsers users;
  for (const std::string& line : lines) {
    users.names += tag_of(name_in_user_line(line));
    users.lines += tag_of(without_sanitize_flag(line));
  }
  return users;
}

UserEdit edit_for_configuration(std::span<const std::string> present,
                                std::span<const std::string> configured,
                                const ConfiguredUsers& last) {
  UserEdit edit;
  for (const std::string& line : present) {
    const std::string_view name = name_in_user_line(line);
    if (has_tag(last.names, name) && find_user_line(configured, name) == nullptr &&
        !QUORIS_PLANTED("users: one that has left the configuration stays")) {
      edit.removed.emplace_back(name);
    }
  }
  for (const std::string& line : configured) {
    if (has_tag(last.lines, without_sanitize_flag(line)) &&
        !QUORIS_PLANTED("users: an unchanged line undoes a command")) {
      continue;
    }
    const std::string* const stored = find_user_line(present, name_in_user_line(line));
    if (stored == nullptr || !are_same_user(*stored, line)) edit.lines.push_back(line);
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
