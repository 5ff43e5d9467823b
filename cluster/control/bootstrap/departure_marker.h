// Empty marker files that tell a start script that a data directory's node is no longer a member.
//
// The server writes one before it exits and never reads it: membership is decided by the cluster
// map.
#pragma once

#include <cstdint>
#include <string>

#include "base/disk.h"

namespace quoris::control {

enum class DepartureMarker : uint8_t {
  left,     // quoris.left: CLUSTER LEAVE has completed
  removed,  // quoris.removed: the node was removed or replaced while it was down
};

// The marker is durable when this returns.
[[nodiscard]] Status write_departure_marker(Disk& disk, const std::string& directory,
                                            DepartureMarker marker);

// For a directory that becomes a member again. Succeeds if there is no marker.
[[nodiscard]] Status clear_departure_markers(Disk& disk, const std::string& directory);

}  // namespace quoris::control
