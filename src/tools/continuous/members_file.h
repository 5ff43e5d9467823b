// The file in which a continuous backup keeps its source's members, so that it can restart while
// the nodes of --from are down. It holds KnownMembers (base/field_codec.h). No restore needs it.
#pragma once

#include <string>
#include <string_view>

#include "base/disk.h"
#include "tools/backup/source.h"

namespace quoris::tools::continuous {

inline constexpr std::string_view kMembersFileName = "quoris.members";

// Returns no members if the file is absent or damaged.
[[nodiscard]] KnownMembers read_members_file(Disk& disk, const std::string& directory);
[[nodiscard]] Status write_members_file(Disk& disk, const std::string& directory,
                                        const KnownMembers& members);

}  // namespace quoris::tools::continuous
