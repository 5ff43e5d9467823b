// Start tokens: how the map tells a member's data directory from an older copy of it.
//
// Two copies count their boots alike, so each start also draws a random token. The directory keeps
// its recent tokens, and the map has the last one that was committed. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "cluster/topology/map_change.h"

namespace quoris::topology {

// Not in kMemberSettingPrefixes, because a stored Raft log must replay to the same map.
// The value includes the boot number, which never matches the number's next holder.
inline constexpr std::string_view kStartOf = "start-of-";

// A process, and the starts of its directory.
struct Starts {
  BootNumber boot{0};
  std::span<const uint64_t> tokens;  // of consecutive boots, the last being `boot`
};

// Returns true if the member has committed a start that this directory has not made. A start from
// before the directory's first token is assumed to be its own.
[[nodiscard]] bool lacks_committed_start(const ClusterMap& map, const Member& member,
                                         const Starts& starts);

// Returns nothing if the map has the token, or needs none: every copy includes the first start.
[[nodiscard]] std::optional<MapChange> announce_start(const ClusterMap& map, const Member& member,
                                                      const Starts& starts);

}  // namespace quoris::topology
