// How a list of users from elsewhere, such as an edited ACL file, changes the stored users.
// All users here are lines as line_of() writes them. Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quoris::access {

// A set of texts is stored as its *tags*, the starts of the texts' hashes, concatenated.
inline constexpr size_t kTagBytes = 8;

[[nodiscard]] std::string tag_of(std::string_view text);
[[nodiscard]] bool has_tag(std::string_view tags, std::string_view text);

[[nodiscard]] std::string_view name_in_user_line(std::string_view line);

// Returns null if no line is that user's.
[[nodiscard]] const std::string* find_user_line(std::span<const std::string> lines,
                                                std::string_view name);

// Ignores a flag that the rule `reset` leaves behind, and that has no effect here.
[[nodiscard]] bool are_same_user(std::string_view line, std::string_view other);

// The `user` lines or the ACL file. `acl-pubsub-default` completes a line that says nothing about
// channels, so each line has two forms.
struct UserConfiguration {
  std::vector<std::string> lines{};
  std::vector<std::string> other_lines{};  // the same, with the setting's other value
  bool opens_channels = false;             // the value that completed `lines`
};

// The users that the configuration had when it was last applied.
struct ConfiguredUsers {
  std::string names{};  // tags
  std::string lines{};  // tags, also of the value that completed them

  bool operator==(const ConfiguredUsers&) const = default;
};

[[nodiscard]] std::string tags_of_lines(std::span<const std::string> lines);
[[nodiscard]] std::string tag_of_channel_default(bool opens_channels);
[[nodiscard]] ConfiguredUsers configured_users_of(std::span<const std::string> lines,
                                                  bool opens_channels);

// Appends those of `added` that `tags` lacks, up to a size of `bytes_max`.
void add_tags(std::string& tags, std::string_view added, size_t bytes_max);

struct UserEdit {
  std::vector<std::string> removed{};  // names
  std::vector<std::string> lines{};    // of new and changed users

  [[nodiscard]] bool empty() const { return removed.empty() && lines.empty(); }
};

// Applies only what was edited since `last`, so that a restart undoes no command. Another
// `acl-pubsub-default` is no edit: it affects only the users that no command has changed.
[[nodiscard]] UserEdit edit_for_configuration(std::span<const std::string> present,
                                              const UserConfiguration& configured,
                                              const ConfiguredUsers& last);

[[nodiscard]] std::vector<std::string> after_edit(std::vector<std::string> lines,
                                                  const UserEdit& edit);

}  // namespace quoris::access
