#include "config/deleted_users.h"

#include <algorithm>
#include <utility>

#include "access/user.h"
#include "access/user_edits.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::server {

static_assert(kDeletionsBytesMax <= topology::kSettingValueMax);

std::string encode_deletions(const UserDeletions& deletions) { return encode_fields(deletions); }

UserDeletions decode_deletions(std::string_view bytes) {
  return decode_fields<UserDeletions>(bytes).value_or(UserDeletions());
}

const resp::UserDeletion* find_deletion(const UserDeletions& deletions, std::string_view name) {
  const auto found = std::ranges::find(deletions, name, &resp::UserDeletion::name);
  return found == deletions.end() ? nullptr : &*found;
}

uint64_t deletion_count(const UserDeletions& deletions, std::string_view name) {
  const resp::UserDeletion* const found = find_deletion(deletions, name);
  return found == nullptr ? 0 : found->count;
}

UserDeletions merge_deletions(UserDeletions deletions, const UserDeletions& added,
                              std::string_view configured) {
  const auto is_expendable = [configured](const resp::UserDeletion& entry) {
    return !access::has_tag(configured, entry.name) ||
           QUORIS_PLANTED("users: passing users displace a configured user's deletion");
  };
  for (const resp::UserDeletion& entry : added) {
    const resp::UserDeletion* const known = find_deletion(deletions, entry.name);
    if (known != nullptr && known->count >= entry.count) continue;
    // One name must not displace all others.
    if (entry.name.size() > kDeletionsBytesMax / 4 || access::has_space_or_zero(entry.name))
      continue;
    if (known != nullptr) deletions.erase(deletions.begin() + (known - deletions.data()));
    deletions.push_back(entry);
    while (encode_deletions(deletions).size() > kDeletionsBytesMax) {
      const auto oldest = std::ranges::find_if(deletions, is_expendable);
      deletions.erase(oldest != deletions.end() ? oldest : deletions.begin());
    }
  }
  return deletions;
}

UserDeletions with_deleted(UserDeletions deletions, std::span<const std::string> names,
                           std::span<const std::string> present, std::string_view configured) {
  UserDeletions added;
  for (const std::string& name : names) {
    if (name == access::User::kDefaultName) continue;
    const resp::UserDeletion* const known = find_deletion(deletions, name);
    if (known != nullptr && access::find_user_line(present, name) == nullptr) continue;
    added.push_back({.name = name, .count = deletion_count(deletions, name) + 1});
  }
  return merge_deletions(std::move(deletions), added, configured);
}

std::vector<std::string> missing_users(std::span<const std::string> lines,
                                       std::span<const std::string> present,
                                       std::string_view configured) {
  std::vector<std::string> names;
  for (const std::string& line : lines) {
    const std::string_view name = access::name_in_user_line(line);
    if (name != access::User::kDefaultName && access::find_user_line(present, name) == nullptr &&
        access::has_tag(configured, name)) {
      names.emplace_back(name);
    }
  }
  return names;
}

}  // namespace quoris::server
