// Marker files that tell a start script that a data directory's node is no longer a member.
//
// Membership is decided by the cluster map. A marked directory never rejoins because of damage.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/disk.h"

namespace quoris::control {

enum class DepartureMarker : uint8_t {
  left,      // quoris.left: CLUSTER LEAVE has completed
  removed,   // quoris.removed: the node was removed or replaced while it was down
  copy,      // quoris.clone: the member was found running on another directory
  outdated,  // quoris.outdated: the node stays in quarantine until it rejoins
  diverged,  // quoris.diverged: the node stays in quarantine until an operator acts
  claimed,   // quoris.claimed: the same, because its cluster has taken the place of another one
};

inline constexpr std::array kDepartureMarkers = {
    DepartureMarker::left,     DepartureMarker::removed,  DepartureMarker::copy,
    DepartureMarker::outdated, DepartureMarker::diverged, DepartureMarker::claimed};

[[nodiscard]] std::string_view departure_marker_name(DepartureMarker marker);

[[nodiscard]] bool has_departure_marker(Disk& disk, const std::string& directory,
                                        DepartureMarker marker);

// The marker is durable when this returns.
[[nodiscard]] Status write_departure_marker(Disk& disk, const std::string& directory,
                                            DepartureMarker marker);

// For a directory that becomes a member again. Succeeds if there is no marker.
[[nodiscard]] Status clear_departure_markers(Disk& disk, const std::string& directory);

}  // namespace quoris::control
