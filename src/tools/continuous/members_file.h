// The files in which a continuous backup remembers its source, so that after a restart it refuses
// any other, and finds the members while the nodes of --from are down. One holds KnownMembers
// (base/field_codec.h), and the other the cluster id as text. No restore needs them.
#pragma once

#include <string>
#include <string_view>

#include "base/disk.h"
#include "tools/backup/source.h"

namespace quoris::tools::continuous {

inline constexpr std::string_view kMembersFileName = "quoris.members";
inline constexpr std::string_view kSourceFileName = "quoris.source";

// Returns no members if the file is absent or damaged.
[[nodiscard]] KnownMembers read_members_file(Disk& disk, const std::string& directory);
[[nodiscard]] Status write_members_file(Disk& disk, const std::string& directory,
                                        const KnownMembers& members);

}  // namespace quoris::tools::continuous
