// The stored deletions of users, which reach standbys and backups. Part of data format 15. Pure.
//
// A user is deleted if it has an entry and does not exist. So an entry is written before its user
// is removed, and nothing has to be erased when the user is created again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/link_frames.h"

namespace quoris::server {

using UserDeletions = std::vector<resp::UserDeletion>;

// The limit of their encoded size: one setting of a cluster map. Beyond it the oldest entries go,
// and those of configured users last, because their lines could add them to a rebuilt site.
inline constexpr size_t kDeletionsBytesMax = 4096;

[[nodiscard]] std::string encode_deletions(const UserDeletions& deletions);
// Returns none for an empty or invalid text.
[[nodiscard]] UserDeletions decode_deletions(std::string_view bytes);

// Returns null if the name has no entry.
[[nodiscard]] const resp::UserDeletion* find_deletion(const UserDeletions& deletions,
                                                      std::string_view name);
[[nodiscard]] uint64_t deletion_count(const UserDeletions& deletions, std::string_view name);

// Adds the entries that are new or have a higher count. `configured` are the tags of the names that
// have a line in the configuration.
[[nodiscard]] UserDeletions merge_deletions(UserDeletions deletions, const UserDeletions& added,
                                            std::string_view configured);

// Records the deletion of these names, which need not exist. `present` are the ACL lines of the
// users before it.
[[nodiscard]] UserDeletions with_deleted(UserDeletions deletions,
                                         std::span<const std::string> names,
                                         std::span<const std::string> present,
                                         std::string_view configured);

// Returns the users whose lines were applied once, and that no longer exist. Formats before 15 have
// no other trace of a deletion.
[[nodiscard]] std::vector<std::string> missing_users(std::span<const std::string> lines,
                                                     std::span<const std::string> present,
                                                     std::string_view configured);

}  // namespace quoris::server
