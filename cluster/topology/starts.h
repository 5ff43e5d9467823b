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

// The boot number never matches that of the node number's next holder.
struct CommittedStart {
  BootNumber boot{0};
  uint64_t token = 0;

  bool operator==(const CommittedStart&) const = default;
  static constexpr FieldList<&CommittedStart::boot, &CommittedStart::token> kFields{};
};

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
